import { useState } from 'preact/hooks'
import type { Acl } from '../../../../foundation/protocol/index.ts'
import { type Answers, call } from './calls.ts'
import { counted, visible } from './format.ts'
import { useLogin } from './login.tsx'
import { Check, Choice, Confirm, Field } from './parts.tsx'

interface Props {
  readonly acls: Answers['acls']
  onChange(): void
  onClose(): void
}

const resourceTitles = {
  topic: 'Topic',
  group: 'Group',
  transactionalId: 'Transactional id',
  cluster: 'Cluster',
  delegationToken: 'Delegation token',
  user: 'User',
}

const blank: Acl = {
  principal: '',
  permission: 'allow',
  operation: 'read',
  resourceType: 'topic',
  resourceName: '',
  patternType: 'literal',
  host: '*',
}

export function aclKey({
  principal,
  permission,
  operation,
  resourceType,
  resourceName,
  patternType,
  host,
}: Acl): string {
  return JSON.stringify([principal, permission, operation, resourceType, resourceName, patternType, host])
}

function resourceText({ resourceType, resourceName, patternType }: Acl): string {
  const noun = (resourceTitles[resourceType] ?? resourceType).toLowerCase()
  if (resourceType === 'cluster') return 'the cluster'
  if (patternType === 'prefixed') return `${noun}s that begin with ${visible(resourceName)}`
  return resourceName === '*' ? `all ${noun}s` : `${noun} ${visible(resourceName)}`
}

/** `Allow User:anna read on topic orders` */
export function aclText(acl: Acl): string {
  const { permission, principal, operation, host } = acl
  const from = host === '*' ? '' : `, from ${visible(host)}`
  return `${permission === 'allow' ? 'Allow' : 'Deny'} ${visible(principal)} ${operation} on ${resourceText(acl)}${from}`
}

/** Adds one ACL for each chosen operation. They replace `edited`. */
export function AclDialog({ acls, edited, onChange, onClose }: Props & { edited?: Acl }) {
  const [form, setForm] = useState(edited ?? blank)
  const [chosen, setChosen] = useState<readonly string[]>([form.operation])
  const { login, fields } = useLogin()
  const control = (name: keyof Acl) => ({
    value: form[name],
    onChange: (value: string) => setForm({ ...form, [name]: value }),
  })
  const isCluster = form.resourceType === 'cluster'
  const operations = [...(acls.operations[form.resourceType] ?? []), 'all' as const]
  const shared: Acl = {
    ...form,
    principal: form.principal.startsWith('User:') ? form.principal : `User:${form.principal.trim()}`,
    host: form.host.trim() || '*',
    ...(isCluster && { resourceName: 'kafka-cluster', patternType: 'literal' }),
  }
  const isComplete = shared.principal !== 'User:' && shared.resourceName !== ''
  const wanted = operations
    .filter((each) => isComplete && chosen.includes(each))
    .map((operation) => ({ ...shared, operation }))
  const existing = new Set(acls.rows?.map(aclKey))
  const add = wanted.filter((acl) => !existing.has(aclKey(acl)))
  const remove = edited && wanted.length > 0 && !wanted.map(aclKey).includes(aclKey(edited)) ? [edited] : []
  const apply = async () => {
    await call('changeAcls', { add, remove, ...login })
    onChange()
    return edited ? 'Changed the ACL' : `Added ${counted(add.length, 'ACL')}`
  }
  return (
    <Confirm
      title={edited ? 'Edit the ACL' : 'New ACL'}
      verb={edited ? 'Change the ACL' : `Add ${add.length > 1 ? counted(add.length, 'ACL') : 'the ACL'}`}
      isDisabled={add.length + remove.length === 0}
      onConfirm={apply}
      onClose={onClose}
    >
      <div class="row">
        <Field label="User" hint="A name, or * for all" {...control('principal')} />
        <Field label="Host" hint="An IP address, or *" {...control('host')} />
        <Choice
          label="Permission"
          options={Object.entries({ allow: 'Allow', deny: 'Deny' })}
          {...control('permission')}
        />
      </div>
      <div class="row">
        <Choice label="Resource" options={Object.entries(resourceTitles)} {...control('resourceType')} />
        {!isCluster && (
          <>
            <Choice
              label="Match"
              options={Object.entries({ literal: 'Exact', prefixed: 'Prefix' })}
              {...control('patternType')}
            />
            <Field
              label="Name"
              hint={form.patternType === 'literal' ? 'Or * for all' : 'orders-'}
              {...control('resourceName')}
            />
          </>
        )}
      </div>
      <fieldset class="checks">
        <legend>Operations</legend>
        {operations.map((name) => (
          <Check
            key={name}
            label={name}
            value={chosen.includes(name)}
            onChange={(isOn) => setChosen(isOn ? [...chosen, name] : chosen.filter((each) => each !== name))}
          />
        ))}
      </fieldset>
      {add.length + remove.length > 0 ? (
        <Effects acls={acls} add={add} remove={remove} />
      ) : (
        <p class="muted">
          {wanted.length > 0
            ? 'Nothing changes: this exists already.'
            : 'Enter a user and a name, and choose operations.'}
        </p>
      )}
      {fields}
    </Confirm>
  )
}

export function DeleteAclDialog({ acls, acl, onChange, onClose }: Props & { acl: Acl }) {
  const { login, fields } = useLogin()
  const remove = async () => {
    await call('changeAcls', { remove: [acl], ...login })
    onChange()
    return 'Deleted the ACL'
  }
  return (
    <Confirm title="Delete the ACL?" verb="Delete the ACL" isDestructive onConfirm={remove} onClose={onClose}>
      <Effects acls={acls} add={[]} remove={[acl]} />
      {fields}
    </Confirm>
  )
}

/** The preview of a change, with the consequences that are easy to miss. */
function Effects({ acls, add, remove }: Pick<Props, 'acls'> & Record<'add' | 'remove', readonly Acl[]>) {
  const before = acls.rows ?? []
  const removedKeys = remove.map(aclKey)
  const after = [...before.filter((acl) => !removedKeys.includes(aclKey(acl))), ...add]
  const isOpen = (acl: Acl, all: readonly Acl[]) => acls.allowsByDefault && !all.some((other) => covers(other, acl))
  const closed = add.find((acl) => isOpen(acl, before))
  const opened = remove.find((acl) => isOpen(acl, after))
  const isOnCluster = (permission: Acl['permission']) => (acl: Acl) =>
    acl.resourceType === 'cluster' && acl.permission === permission
  const warnings = [
    closed &&
      `Without an ACL, everyone may use ${resourceText(closed)}. After this change, only super users and those whom an ACL allows may.`,
    opened && `Everyone may then use ${resourceText(opened)}, except where another ACL applies.`,
    (add.some(isOnCluster('deny')) || remove.some(isOnCluster('allow')) || closed?.resourceType === 'cluster') &&
      'This can lock out administrators and brokers that are not super users, and you too.',
  ]
  return (
    <section class="part" aria-label="Preview">
      <pre>
        <code class="diff">
          {remove.map((acl) => (
            <del key={aclKey(acl)} class="bad">{`- ${aclText(acl)}\n`}</del>
          ))}
          {add.map((acl) => (
            <ins key={aclKey(acl)} class="good">{`+ ${aclText(acl)}\n`}</ins>
          ))}
        </code>
      </pre>
      {warnings.map(
        (text, index) =>
          text && (
            <p key={index} class="notice warn">
              {text}
            </p>
          ),
      )}
      <p class="muted">It applies at once, also to clients that are connected.</p>
    </section>
  )
}

/** Whether `outer` applies to every resource that `inner` applies to. */
function covers(outer: Acl, inner: Acl): boolean {
  if (outer.resourceType !== inner.resourceType) return false
  if (outer.patternType === 'prefixed') return inner.resourceName.startsWith(outer.resourceName)
  return outer.resourceName === '*' || (inner.patternType === 'literal' && outer.resourceName === inner.resourceName)
}
