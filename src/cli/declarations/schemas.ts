/** Declares `schemas`. */

import { type Command, InvalidArgumentError, Option } from 'commander'
import type * as schemaCommands from '../commands/schemas.ts'
import { choice, collect, commandConfig, durationIn, profile, skipsQuestion, wholeNumber } from '../options.ts'

export function addSchemas(program: Command): void {
  const schemas = program.command('schemas').description('list, get, add, check and delete schemas in a registry')
  const load = () => import('../commands/schemas.ts')
  const add = (name: string, description: string) => {
    const command = schemas.command(name, { isDefault: name === 'list' }).description(description)
    const urlHelp = "the registry's URLs, comma-separated (default: schema.registry.url, or http://localhost:8081)"
    return command
      .addOption(new Option('--url <urls>', urlHelp).env('SCHEMA_REGISTRY_URL'))
      .addOption(commandConfig())
      .addOption(profile())
      .option('--timeout <seconds>', 'how long to wait for a response', durationIn('seconds', 1, 6), 30)
      .option('--json', 'print JSON instead of text')
      .hook('preAction', async () => (await load()).chooseRegistry(command))
  }
  const withFile = (command: Command) =>
    command
      .argument('<subject>', 'such as orders-value, for the values of the topic orders')
      .argument('<file>', 'a .avsc, .json or .proto file, or - for standard input')
      .addOption(choice('--type <type>', "the schema's type (default: by the extension)", ['avro', 'json', 'protobuf']))
      .option('-r, --reference <name=subject[:version]>', 'a schema that the file refers to; repeatable', collect)
      .option('--normalize', 'ignore the order of JSON keys and of Protobuf fields')
  add('list', "list the subjects, or a subject's versions")
    .argument('[subject]')
    .option('--deleted', 'include soft-deleted ones')
    .action(async (subject: string | undefined, options: schemaCommands.ListOptions) =>
      (await load()).list(subject, options),
    )
  add('get', 'print a schema')
    .argument('[subject]')
    .argument('[version]', 'default: latest', version)
    .option('--id <id>', 'the schema with this id, instead of a subject', wholeNumber(1))
    .option('--deleted', 'find a soft-deleted version too')
    .action(async (subject: string | undefined, wanted: string | undefined, options: schemaCommands.GetOptions) =>
      (await load()).get(subject, wanted, options),
    )
  withFile(add('add', 'register a schema as the next version of a subject')).action(
    async (subject: string, file: string, options: schemaCommands.FileOptions) =>
      (await load()).add(subject, file, options),
  )
  withFile(add('check', 'exit with 1 unless a schema is compatible with a subject')).action(
    async (subject: string, file: string, options: schemaCommands.FileOptions) =>
      (await load()).check(subject, file, options),
  )
  add('delete', 'delete a subject, or one version')
    .alias('remove')
    .argument('<subject>')
    .argument('[version]', 'a number (default: all versions)', wholeNumber(1))
    .option('--permanent', 'remove the ids too, so that records with them can no longer be decoded')
    .option('-y, --yes', skipsQuestion)
    .action(async (subject: string, wanted: number | undefined, options: schemaCommands.DeleteOptions) =>
      (await load()).remove(subject, wanted, options),
    )
}

function version(text: string): string {
  if (/^(?:latest|[1-9]\d{0,9})$/.test(text)) return text
  throw new InvalidArgumentError('Expected latest, or a whole number from 1.')
}
