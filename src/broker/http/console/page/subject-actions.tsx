import { useContext, useState } from 'preact/hooks'
import { link } from './address.ts'
import { type Answers, call } from './calls.ts'
import { counted, visible } from './format.ts'
import { Abilities, useLogin } from './login.tsx'
import { Action, Choice, Confirm } from './parts.tsx'
import { SchemaDialog } from './schema-dialog.tsx'

interface Props {
  readonly found: NonNullable<Answers['subject']['found']>
  onChange(): void
}

type DialogProps = Props & { onClose(): void }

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
          {(close) => <SchemaDialog subject={shown.subject} from={shown} onClose={close} />}
        </Action>
      )}
      <Action label="Compatibility" name="Edit compatibility">
        {(close) => <LevelDialog {...props} onClose={close} />}
      </Action>
      {/* The key closes the dialog if its meaning changes. */}
      <Action
        key={liveCount}
        label={liveCount > 0 ? 'Delete' : 'Delete permanently'}
        name={liveCount > 0 ? 'Delete subject' : 'Delete permanently the subject'}
        tone="danger"
      >
        {(close) => <DeleteDialog {...props} isWhole onClose={close} />}
      </Action>
    </>
  )
}

export function VersionActions(props: Props) {
  const { version, isDeleted } = props.found.shown
  if (!useContext(Abilities).hasRegistry) return null
  return (
    <Action key={`${version} ${isDeleted}`} label={`Delete version${isDeleted ? ' permanently' : ''}`} tone="small">
      {(close) => <DeleteDialog {...props} isWhole={false} onClose={close} />}
    </Action>
  )
}

function LevelDialog({ found: { shown, level, hasOwnLevel, registryLevel }, onChange, onClose }: DialogProps) {
  const current = hasOwnLevel ? level : ''
  const [chosen, setChosen] = useState(current)
  const { login, fields } = useLogin()
  const change = async () => {
    await call('setCompatibility', { subject: shown.subject, level: chosen || null, ...login })
    onChange()
    return `${visible(shown.subject)} now has the level ${chosen || registryLevel}`
  }
  const levels = Object.keys(levelMeanings).map((name) => [name, name] as const)
  return (
    <Confirm
      title="Change the compatibility level?"
      verb="Change the level"
      isDisabled={chosen === current}
      onConfirm={change}
      onClose={onClose}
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

function DeleteDialog({ found, isWhole, onChange, onClose }: DialogProps & { isWhole: boolean }) {
  const { shown, liveCount, versions } = found
  const { subject, version, id } = shown
  const permanent = isWhole ? liveCount === 0 : shown.isDeleted
  const { login, fields } = useLogin()
  const what = isWhole ? `the ${counted(permanent ? versions.total : liveCount, 'version')}` : `version ${version}`
  const remove = async () => {
    await call('deleteSchema', { subject, permanent, ...(!isWhole && { version }), ...login })
    if (permanent) location.hash = isWhole || versions.total === 1 ? link('schemas') : link('schema', { subject })
    onChange()
    return `Deleted ${what} of ${visible(subject)}${permanent ? ' permanently' : ''}`
  }
  const noun = isWhole ? 'the subject' : 'the version'
  return (
    <Confirm
      title={`Delete ${noun}${permanent ? ' permanently' : ''}?`}
      verb={`Delete ${noun}`}
      isDestructive
      {...((permanent || isWhole) && { typed: visible(subject).trim() })}
      onConfirm={remove}
      onClose={onClose}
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
