import type { Command, Option } from 'commander'

export interface Candidate {
  readonly word: string
  readonly description?: string
}

/** A fixed list, or a kind of name that the cluster or the shell knows. */
type Candidates = readonly Candidate[] | 'topics' | 'groups' | 'brokers' | 'profiles' | 'subjects' | 'files'

interface Completion {
  readonly candidates: Candidates
  /** The typed part of the word, without a leading `--option=`. */
  readonly prefix: string
  /** The value of --bootstrap-server, if the line has one. */
  readonly bootstrapServer: string | undefined
  readonly commandConfig: string | undefined
  readonly profile: string | undefined
  /** The value of --url. */
  readonly url: string | undefined
}

/** Finds the candidates for the last of `typed`, the words between the program's name and the cursor. */
export function complete(program: Command, typed: readonly string[]): Completion {
  const words = typed.flatMap((word) => /^(--[^=]+)=(.*)$/.exec(word)?.slice(1) ?? word)
  const prefix = words.pop() ?? ''
  let command = program
  let awaitingValue: Option | undefined
  let argumentCount = 0
  let bootstrapServer: string | undefined
  let commandConfig: string | undefined
  let profile: string | undefined
  let url: string | undefined
  for (const word of words) {
    if (awaitingValue !== undefined) {
      if (awaitingValue.long === '--bootstrap-server') bootstrapServer = word
      if (awaitingValue.long === '--command-config') commandConfig = word
      if (awaitingValue.long === '--profile') profile = word
      if (awaitingValue.long === '--url') url = word
      awaitingValue = undefined
    } else if (word.startsWith('-')) {
      awaitingValue = optionsOf(command).find((option) => option.required && flagsOf(option).includes(word))
    } else {
      const subcommand = command.commands.find((each) => each.name() === word)
      if (subcommand === undefined) argumentCount++
      else command = subcommand
    }
  }
  const candidates =
    awaitingValue === undefined
      ? nextWords(command, prefix, argumentCount)
      : valuesOf(/<(\w+)/.exec(awaitingValue.flags)?.[1] ?? '', choicesOf(awaitingValue))
  return { candidates, prefix, bootstrapServer, commandConfig, profile, url }
}

function nextWords(command: Command, prefix: string, argumentCount: number): Candidates {
  if (prefix.startsWith('-')) {
    return optionsOf(command).flatMap((option) =>
      flagsOf(option).map((word) => ({ word, description: option.description })),
    )
  }
  if (command.commands.length > 0) {
    return command
      .createHelp()
      .visibleCommands(command)
      .map((each) => ({ word: each.name(), description: each.description() }))
  }
  const declared = command.registeredArguments
  const argument = declared[argumentCount] ?? declared.find(({ variadic }) => variadic)
  return argument === undefined ? [] : valuesOf(argument.name(), argument.argChoices)
}

/** `topics` alone runs `topics list`, so it takes the same options. */
function optionsOf(command: Command): readonly Option[] {
  const runs = command.commands.find((each) => ['list', 'status'].includes(each.name())) ?? command
  return runs.createHelp().visibleOptions(runs)
}

function flagsOf({ short, long }: Option): string[] {
  return [short, long].filter((flag) => flag !== undefined)
}

/** The declared choices, or the keyword in a placeholder such as `<count|auto>`. */
function choicesOf({ argChoices, flags }: Option): readonly string[] | undefined {
  return argChoices ?? /\|(\w+)>/.exec(flags)?.slice(1)
}

/** The placeholder in the help tells the kind: `<topics...>`, `<group>`, `<file>`. */
function valuesOf(placeholder: string, choices: readonly string[] | undefined): Candidates {
  if (choices !== undefined) return choices.map((word) => ({ word }))
  if (/^topics?$/.test(placeholder)) return 'topics'
  if (/^(?:target-)?groups?$/.test(placeholder)) return 'groups'
  if (/^brokers?$/.test(placeholder)) return 'brokers'
  if (placeholder === 'subject') return 'subjects'
  if (placeholder === 'profile') return 'profiles'
  return /^(?:file|path)s?$/.test(placeholder) ? 'files' : []
}
