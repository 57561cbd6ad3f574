import { diffArrays } from 'diff'
import type { ComponentChildren } from 'preact'
import { useMemo } from 'preact/hooks'
import { indentedJson } from './bytes.tsx'
import type { Responses } from './calls.ts'
import { counted, visible } from './format.ts'
import { Prose } from './parts.tsx'

type Version = NonNullable<Responses['subject']['found']>['shown']
/** A schema that is not registered yet has no version and no id. */
type Schema = Pick<Version, 'type' | 'text' | 'references' | 'isCut'> & Partial<Version>

const contextLines = 4
/** The work grows with the square of this. */
const maxChangedLines = 2000
const tooLarge = 'These versions differ too much to show here. `rookery schemas get` prints each of them.'

/** The changed lines between two versions, with some lines around them. */
export function SchemaDiff({ from, to }: { from: Version; to: Schema }) {
  // Every poll brings new objects with the same content.
  const body = useMemo(() => differences(from, to), [from.id, to.id, from.text, to.text])
  return (
    <section class="card padded stack" aria-label="Differences">
      <h2>
        From version {from.version} to {to.version ?? 'the new one'}
      </h2>
      {body}
    </section>
  )
}

function differences(from: Version, to: Schema): ComponentChildren {
  // A field that is appended adds a comma to the line before it, which is no change.
  const comparator = (left: string, right: string) => left === right || left === `${right},` || `${left},` === right
  const parts =
    from.isCut || to.isCut
      ? undefined
      : diffArrays(linesOf(from), linesOf(to), { comparator, maxEditLength: maxChangedLines })
  if (parts === undefined || parts.every(({ added, removed }) => !added && !removed)) {
    return (
      <p class="muted">
        <Prose text={parts === undefined ? tooLarge : 'The text and the references are the same.'} />
      </p>
    )
  }
  const unchanged = (lines: readonly string[]) => lines.map((line, index) => <span key={index}>{`  ${line}\n`}</span>)
  return (
    <pre>
      <code class="diff">
        {parts.map(({ added, removed, value: lines }, position) => {
          if (added) return lines.map((line, index) => <ins key={index} class="good">{`+ ${line}\n`}</ins>)
          if (removed) return lines.map((line, index) => <del key={index} class="bad">{`- ${line}\n`}</del>)
          const headCount = position === 0 ? 0 : contextLines
          const tailCount = position === parts.length - 1 ? 0 : contextLines
          const hiddenCount = lines.length - headCount - tailCount
          if (hiddenCount < 2) return unchanged(lines)
          return (
            <>
              {unchanged(lines.slice(0, headCount))}
              <i class="muted">{`… ${counted(hiddenCount, 'unchanged line')}\n`}</i>
              {unchanged(lines.slice(lines.length - tailCount))}
            </>
          )
        })}
      </code>
    </pre>
  )
}

/** References come first, because two versions may differ in them alone. */
function linesOf({ type, text, references }: Schema): string[] {
  const named = references.map(({ name, subject, version }) => `// ${name} is version ${version} of ${subject}`)
  const body = type === 'PROTOBUF' ? text.trimEnd() : indentedJson(text)
  return visible([...named, body].join('\n')).split(/\r?\n/)
}
