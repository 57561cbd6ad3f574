import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import type { Acl } from '../../../../foundation/protocol/index.ts'
import { AclDialog, aclKey, aclText, DeleteAclDialog } from './acl-dialogs.tsx'
import { link, type Params, replaceAddress } from './address.ts'
import { usePolled } from './calls.ts'
import { numberText, visible } from './format.ts'
import { Action, Badge, Field, Heading, Loaded, Prose, ReadOnly, Tabs } from './parts.tsx'
import { type Column, Table } from './table.tsx'

const tabs = { users: 'Users', acls: 'ACLs' }

function SecurityHeading({
  tab,
  filter,
  hint,
  children,
}: {
  tab: keyof typeof tabs
  filter: string
  hint: string
  children?: ComponentChildren
}) {
  return (
    <>
      <Heading title="Security">{children}</Heading>
      <Tabs label="Security" tabs={tabs} current={tab} />
      <div class="row">
        <Field label="Filter" hint={hint} value={filter} onChange={(next) => replaceAddress(tab, { filter: next })} />
      </div>
    </>
  )
}

const includes = (text: string, filter: string) => text.toLowerCase().includes(filter.trim().toLowerCase())

export function UsersScreen({ params: { filter = '' } }: { params: Params }) {
  const polled = usePolled('users')
  return (
    <>
      <SecurityHeading tab="users" filter={filter} hint="Part of a name" />
      <Loaded from={polled}>
        {(users) => (
          <Table
            label="Users"
            rows={users.filter(({ principal }) => includes(principal, filter))}
            keyOf={({ principal }) => principal}
            empty={filter ? 'No user matches.' : 'No users.'}
            columns={[
              {
                title: 'User',
                class: 'wrap half',
                value: ({ principal }) => principal,
                cell: ({ principal, isSuperUser }) => (
                  <>
                    {visible(principal.replace(/^User:/, ''))} {principal === 'User:*' && <Badge>Everyone</Badge>}
                    {isSuperUser && <Badge tone="accent">Super user</Badge>}
                  </>
                ),
              },
              {
                title: 'Password',
                class: 'wrap',
                value: ({ mechanisms }) => mechanisms.join() || null,
                cell: ({ mechanisms }) =>
                  mechanisms.length === 0 ? '–' : mechanisms.map((name) => <Badge key={name}>{name}</Badge>),
              },
              {
                title: 'ACLs',
                class: 'number',
                value: ({ aclCount }) => aclCount,
                cell: ({ principal, aclCount }) =>
                  aclCount === 0 ? 0 : <a href={link('acls', { filter: principal })}>{numberText(aclCount)}</a>,
              },
            ]}
          />
        )}
      </Loaded>
      <p class="muted">
        <Prose text="These users have a SCRAM password, or are named in `super.users` or an ACL. Others may log in with PLAIN, a certificate or a token. `rookery users add` adds one." />
      </p>
    </>
  )
}

const resourceText = ({ resourceName, patternType }: Acl) =>
  patternType === 'prefixed' ? `${resourceName}*` : resourceName

export function AclsScreen({ params: { filter = '' } }: { params: Params }) {
  const polled = usePolled('acls')
  const { data: acls, refresh } = polled
  const isReadOnly = useContext(ReadOnly)
  const changeColumn: Column<Acl> = {
    title: 'Change',
    class: 'actions',
    value: () => null,
    cell: (acl) => (
      <>
        <Action label="Edit" name={`Edit: ${aclText(acl)}`} tone="small">
          {(close) => <AclDialog acls={acls!} edited={acl} onChange={refresh} onClose={close} />}
        </Action>
        <Action label="Delete" name={`Delete: ${aclText(acl)}`} tone="small">
          {(close) => <DeleteAclDialog acls={acls!} acl={acl} onChange={refresh} onClose={close} />}
        </Action>
      </>
    ),
  }
  return (
    <>
      <SecurityHeading tab="acls" filter={filter} hint="Part of a principal or a resource">
        {acls?.rows && (
          <Action label="New ACL" tone="primary">
            {(close) => <AclDialog acls={acls} onChange={refresh} onClose={close} />}
          </Action>
        )}
      </SecurityHeading>
      <Loaded from={polled}>
        {({ rows, allowsByDefault }) =>
          rows === null ? (
            <p class="card empty">
              <Prose text="ACLs are off, so every client may do everything. `authorizer.class.name` turns them on." />
            </p>
          ) : (
            <>
              <Table
                label="ACLs"
                rows={rows.filter((acl) => includes(acl.principal, filter) || includes(resourceText(acl), filter))}
                keyOf={aclKey}
                empty={filter ? 'No ACL matches.' : 'No ACLs.'}
                columns={[
                  { title: 'Principal', class: 'wrap', value: ({ principal }) => principal },
                  {
                    title: 'Operation',
                    class: 'wrap',
                    value: ({ permission, operation }) => `${permission} ${operation}`,
                    cell: ({ permission, operation }) => (
                      <>
                        <Badge tone={permission === 'allow' ? 'good' : 'bad'}>
                          {permission === 'allow' ? 'Allow' : 'Deny'}
                        </Badge>{' '}
                        {operation}
                      </>
                    ),
                  },
                  {
                    title: 'Resource',
                    class: 'wrap',
                    value: (acl) => `${acl.resourceType} ${acl.resourceName}`,
                    cell: (acl) => (
                      <>
                        <code class="name">{visible(resourceText(acl))}</code>
                        <small>
                          {acl.resourceType}
                          {acl.patternType === 'prefixed' && ', by prefix'}
                          {/* A phone has no column for the host. */}
                          {acl.host !== '*' && `, from ${visible(acl.host)}`}
                        </small>
                      </>
                    ),
                  },
                  { title: 'Host', class: 'minor', value: ({ host }) => host },
                  ...(isReadOnly ? [] : [changeColumn]),
                ]}
              />
              <p class="muted">
                <Prose
                  text={`A resource without any ACL is open to ${allowsByDefault ? 'everyone' : 'super users only'}. \`rookery acls\` changes many at once.`}
                />
              </p>
            </>
          )
        }
      </Loaded>
    </>
  )
}
