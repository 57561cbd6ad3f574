import { useState } from 'preact/hooks'
import {
  aclNameText,
  newAclPatternOf,
  newAclPrincipalOf,
  withoutStrayBlanks,
} from '../../../foundation/base/typed-input/index.ts'
import type { Acl } from '../../../foundation/protocol/index.ts'
import { type Responses, usePolled } from './calls.ts'
import { type Change, Confirm } from './dialogs.tsx'
import { counted, visible } from './format.ts'
import { useLogin } from './login.tsx'
import { Check, Choice, Field, Problem } from './parts.tsx'

interface Props {
  readonly acls: Responses['acls']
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

/** A stored name, so that a stray blank can be seen. */
export function shownName(name: string): string {
  return visible(aclNameText(name))
}

export function principalText(principal: string): string {
  return principal.startsWith('User:') ? `User:${shownName(principal.slice('User:'.length))}` : shownName(principal)
}

/** A name as the list shows it and as it is typed: `orders-*` for a prefix. */
export function patternText({ resourceName, patternType }: Acl): string {
  return patternType === 'prefixed' ? `${resourceName}*` : resourceName
}

function resourceText({ resourceType, resourceName, patternType }: Acl): string {
  const noun = (resourceTitles[resourceType] ?? resourceType).toLowerCase()
  if (resourceType === 'cluster') return 'the cluster'
  if (patternType === 'prefixed') return `${noun}s that begin with ${shownName(resourceName)}`
  return resourceName === '*' ? `all ${noun}s` : `${noun} ${shownName(resourceName)}`
}

/** `Allow User:anna read on topic orders` */
export function aclText(acl: Acl): string {
  const { permission, principal, operation, host } = acl
  const from = host === '*' ? '' : `, from ${shownName(host)}`
  return `${permission === 'allow' ? 'Allow' : 'Deny'} ${principalText(principal)} ${operation} on ${resourceText(acl)}${from}`
}

/** Says if the ACLs that a dialog replaces or compares with have changed. */
function useAclChange({ rows }: Responses['acls'], own: Acl | undefined): string | false {
  const now = new Set((usePolled('acls').data?.rows ?? rows)?.map(aclKey))
  if (own !== undefined && !now.has(aclKey(own))) return 'This ACL was deleted.'
  return (now.size !== rows?.length || rows.some((acl) => !now.has(aclKey(acl)))) && 'Other ACLs were added or deleted.'
}

/** Adds one ACL for each chosen operation. They replace `edited`. */
export function AclDialog({ acls, edited }: Props & { edited?: Acl }) {
  const [form, setForm] = useState(edited ? { ...edited, resourceName: patternText(edited) } : blank)
  const [chosen, setChosen] = useState<readonly string[]>([form.operation])
  const [group, setGroup] = useState('')
  const { login, fields } = useLogin()
  const control = (name: keyof Acl) => ({
    value: form[name],
    onChange: (value: string) => setForm({ ...form, [name]: value }),
  })
  const isCluster = form.resourceType === 'cluster'
  const operations = [...(acls.operations[form.resourceType] ?? []), 'all' as const]
  // Another tool may have stored an exact name that ends in a star.
  const isExactStar =
    edited?.patternType === 'literal' && edited.resourceName === form.resourceName && form.resourceName.endsWith('*')
  const shared: Acl = {
    ...form,
    principal: newAclPrincipalOf(form.principal),
    host: withoutStrayBlanks(form.host) || '*',
    ...(!isExactStar && newAclPatternOf(form.resourceName)),
    ...(isCluster && { resourceName: 'kafka-cluster', patternType: 'literal' }),
  }
  const isComplete = shared.principal !== 'User:' && shared.resourceName !== ''
  const wanted: Acl[] = operations
    .filter((each) => isComplete && chosen.includes(each))
    .map((operation) => ({ ...shared, operation }))
  const offersGroup =
    !edited &&
    form.resourceType === 'topic' &&
    form.permission === 'allow' &&
    (chosen.includes('read') || chosen.includes('all'))
  if (offersGroup && isComplete && withoutStrayBlanks(group) !== '') {
    wanted.push({ ...shared, ...newAclPatternOf(group), resourceType: 'group', operation: 'read' })
  }
  const existing = new Set(acls.rows?.map(aclKey))
  const add = wanted.filter((acl) => !existing.has(aclKey(acl)))
  const remove = edited && wanted.length > 0 && !wanted.map(aclKey).includes(aclKey(edited)) ? [edited] : []
  const preview = usePolled('previewAcls', { add }, { isOnce: true })
  const refusal = preview.isCurrent ? preview.data?.refusal : undefined
  const apply = async (change: Change) => {
    await change('changeAcls', { add, remove, ...login })
    return edited ? 'Changed the ACL' : `Added ${counted(add.length, 'ACL')}`
  }
  return (
    <Confirm
      title={edited ? 'Edit the ACL' : 'New ACL'}
      verb={edited ? 'Change the ACL' : `Add ${add.length > 1 ? counted(add.length, 'ACL') : 'the ACL'}`}
      isDisabled={add.length + remove.length === 0 || Boolean(refusal)}
      onConfirm={apply}
      changed={useAclChange(acls, edited)}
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
          <Field label="Name" hint="orders, a prefix as orders-*, or * for all" {...control('resourceName')} />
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
      {offersGroup && (
        <div class="part">
          <Field label="Consumer group" hint="billing, billing-*, or * for all" value={group} onChange={setGroup} />
          <small>A consumer also needs read on its group.</small>
        </div>
      )}
      {refusal ? (
        <Problem text={visible(refusal)} />
      ) : add.length + remove.length > 0 ? (
        <Effects
          acls={acls}
          add={add}
          remove={remove}
          unknownUser={preview.isCurrent ? preview.data?.warning : undefined}
        />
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

export function DeleteAclDialog({ acls, acl }: Props & { acl: Acl }) {
  const { login, fields } = useLogin()
  const remove = async (change: Change) => {
    await change('changeAcls', { remove: [acl], ...login })
    return 'Deleted the ACL'
  }
  return (
    <Confirm
      title="Delete the ACL?"
      verb="Delete the ACL"
      isDestructive
      changed={useAclChange(acls, acl)}
      onConfirm={remove}
    >
      <Effects acls={acls} add={[]} remove={[acl]} />
      {fields}
    </Confirm>
  )
}

interface EffectsProps extends Props, Record<'add' | 'remove', readonly Acl[]> {
  /** The node's warning of a user that it does not know. */
  readonly unknownUser?: string | undefined
}

/** The preview of a change, with the consequences that are easy to miss. */
function Effects({ acls, add, remove, unknownUser }: EffectsProps) {
  const before = acls.rows ?? []
  const removedKeys = remove.map(aclKey)
  const after = [...before.filter((acl) => !removedKeys.includes(aclKey(acl))), ...add]
  const isOpen = (acl: Acl, all: readonly Acl[]) => acls.allowsByDefault && !all.some((other) => covers(other, acl))
  const closed = add.find((acl) => isOpen(acl, before))
  const opened = remove.find((acl) => isOpen(acl, after))
  const isOnCluster = (permission: Acl['permission']) => (acl: Acl) =>
    acl.resourceType === 'cluster' && acl.permission === permission
  const remaining = after.find((other) => !add.includes(other) && remove.some((acl) => implies(other, acl)))
  const allowed = add.filter(({ permission }) => permission === 'allow')
  const fullDenial = after.find((other) => allowed.some((acl) => implies(other, { ...acl, permission: 'deny' })))
  const denial = fullDenial ?? after.find((other) => allowed.some((acl) => mayDeny(other, acl)))
  const warnings = [
    unknownUser && visible(unknownUser.replace(/[^?]$/, '$&.')),
    denial &&
      `A Deny overrides an Allow, so this one ${fullDenial ? 'still blocks it' : 'may block it, or a part of it'}: ${aclText(denial)}.`,
    remaining && `Another ACL still has the same effect: ${aclText(remaining)}.`,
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
      {!denial && !unknownUser && <p class="muted">It applies at once, also to clients that are connected.</p>}
    </section>
  )
}

/** Whether `outer` allows or denies all that `inner` does. */
function implies(outer: Acl, inner: Acl): boolean {
  return (
    outer.permission === inner.permission &&
    ['User:*', inner.principal].includes(outer.principal) &&
    ['all', inner.operation].includes(outer.operation) &&
    ['*', inner.host].includes(outer.host) &&
    covers(outer, inner)
  )
}

/** Whether `other` may deny a part of what `acl` allows. Clients need describe for the other operations too. */
function mayDeny(other: Acl, acl: Acl): boolean {
  const meet = (field: 'principal' | 'operation' | 'host', any: RegExp) =>
    other[field] === acl[field] || any.test(other[field]) || any.test(acl[field])
  return (
    other.permission === 'deny' &&
    meet('principal', /^User:\*$/) &&
    (meet('operation', /^all$/) || other.operation === 'describe') &&
    meet('host', /[*/]/) &&
    (covers(other, acl) || covers(acl, other))
  )
}

/** Whether `outer` applies to every resource that `inner` applies to. */
export function covers(outer: Acl, inner: Pick<Acl, 'resourceType' | 'resourceName' | 'patternType'>): boolean {
  if (outer.resourceType !== inner.resourceType) return false
  if (outer.patternType === 'prefixed') return inner.resourceName.startsWith(outer.resourceName)
  return outer.resourceName === '*' || (inner.patternType === 'literal' && outer.resourceName === inner.resourceName)
}
