import { useContext, useState } from 'preact/hooks'
import { link } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { Action, type Change, Confirm } from './dialogs.tsx'
import { counted, visible } from './format.ts'
import { Abilities, useLogin } from './login.tsx'
import { Choice } from './parts.tsx'
import { SchemaDialog } from './schema-dialog.tsx'

interface Props {
  readonly found: NonNullable<Responses['subject']['found']>
}

const levelMeanings: Readonly<Record<string, string>> = {
  BACKWARD: 'A new version must read the data of the version before it. Upgrade consumers first.',
  BACKWARD_TRANSITIVE: 'A new version must read the data of all earlier versions. Upgrade consumers first.',
  FORWARD: 'The version before a new one must read its data. Upgrade producers first.',
  FORWARD_TRANSITIVE: 'All earlier versions must read the data of a new one. Upgrade producers first.',
  FULL: "A new version and the one before it must read each other's data.",
  FULL_TRANSITIVE: "A new version and all earlier ones must read each other's data.",
  NONE: 'Nothing is checked, so a new version can break consumers.',
}

export function SubjectActions(props: Props) {
  const { shown, liveCount } = props.found
  if (!useContext(Abilities).hasRegistry) return null
  return (
    <>
      {!shown.isCut && (
        <Action label="New version" tone="primary">
          <SchemaDialog subject={shown.subject} from={shown} />
        </Action>
      )}
      <Action label="Compatibility" name="Edit compatibility">
        <LevelDialog {...props} />
      </Action>
      <Action
        label={liveCount > 0 ? 'Delete' : 'Delete permanently'}
        name={liveCount > 0 ? 'Delete subject' : 'Delete permanently the subject'}
        tone="danger"
      >
        <DeleteDialog {...props} isWhole />
      </Action>
    </>
  )
}

export function VersionActions(props: Props) {
  const { isDeleted } = props.found.shown
  if (!useContext(Abilities).hasRegistry) return null
  return (
    <Action label={`Delete version${isDeleted ? ' permanently' : ''}`} tone="small">
      <DeleteDialog {...props} isWhole={false} />
    </Action>
  )
}

function LevelDialog({ found: { shown, level, hasOwnLevel, registryLevel } }: Props) {
  const levelNow = usePolled('subject', { subject: shown.subject }).data?.found?.level ?? level
  const current = hasOwnLevel ? level : ''
  const [chosen, setChosen] = useState(current)
  const { login, fields } = useLogin()
  const apply = async (change: Change) => {
    await change('setCompatibility', { subject: shown.subject, level: chosen || null, ...login })
    return `${visible(shown.subject)} now has the level ${chosen || registryLevel}`
  }
  const levels = Object.keys(levelMeanings).map((name) => [name, name] as const)
  return (
    <Confirm
      title="Change the compatibility level?"
      verb="Change the level"
      isDisabled={chosen === current}
      changed={levelNow !== level && `The level is ${levelNow} now.`}
      onConfirm={apply}
    >
      <Choice
        label="Level"
        options={[['', `The registry's (${registryLevel})`], ...levels]}
        value={chosen}
        onChange={setChosen}
      />
      <p>{levelMeanings[chosen || registryLevel]} Existing versions are not checked again.</p>
      {fields}
    </Confirm>
  )
}

function DeleteDialog({ found, isWhole }: Props & { isWhole: boolean }) {
  const { shown, liveCount, lastVersion, versions } = found
  const { subject, version, id } = shown
  const permanent = isWhole ? liveCount === 0 : shown.isDeleted
  const { login, fields } = useLogin()
  const what = isWhole ? `the ${counted(permanent ? versions.total : liveCount, 'version')}` : `version ${version}`
  const response = usePolled('subject', { subject, ...(!isWhole && { version }) }).data
  const now = response === undefined || response.isLoading ? found : response.found
  const hasChanged = isWhole
    ? now?.liveCount !== liveCount || now.lastVersion !== lastVersion
    : now?.shown.isDeleted !== shown.isDeleted || now.shown.id !== id
  const remove = async (change: Change) => {
    await change('deleteSchema', {
      subject,
      permanent,
      shownVersion: version,
      shownId: id,
      ...(isWhole ? { lastVersion } : { version }),
      ...login,
    })
    const note = `Deleted ${what} of ${visible(subject)}${permanent ? ' permanently' : ''}`
    if (!permanent) return note
    return { note, address: isWhole || versions.total === 1 ? link('schemas') : link('schema', { subject }) }
  }
  const noun = isWhole ? 'the subject' : 'the version'
  return (
    <Confirm
      title={`Delete ${noun}${permanent ? ' permanently' : ''}?`}
      verb={`Delete ${noun}`}
      isDestructive
      {...((permanent || isWhole) && { typed: visible(subject).trim() })}
      onConfirm={remove}
      changed={hasChanged && (isWhole ? 'The subject has other versions now.' : 'The version was deleted or restored.')}
    >
      <p>
        This deletes {what} of <b>{visible(subject)}</b>
        {isWhole && !permanent && ', and its own compatibility level and mode'}. It cannot be undone.
      </p>
      {permanent ? (
        <p class="notice warn">
          Messages that were written with {isWhole ? 'these schemas' : `id ${id}`} can never be decoded again, unless
          another version has the same schema.
        </p>
      ) : (
        <p>
          Existing messages can still be decoded. Producers that look up {isWhole ? 'these schemas' : 'this schema'}{' '}
          will fail or register {isWhole ? 'them' : 'it'} again, and a topic with validation rejects their messages.
        </p>
      )}
      {fields}
    </Confirm>
  )
}
