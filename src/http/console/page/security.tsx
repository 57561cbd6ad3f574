import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import { hasStrayBlank } from '../../../foundation/base/typed-input/index.ts'
import type { Acl } from '../../../foundation/protocol/index.ts'
import {
  AclDialog,
  aclKey,
  aclText,
  covers,
  DeleteAclDialog,
  patternText,
  principalText,
  shownName,
} from './acl-dialogs.tsx'
import { link, type Params, replaceAddress } from './address.ts'
import { usePolled } from './calls.ts'
import { Action } from './dialogs.tsx'
import { counted, numberText } from './format.ts'
import { Badge, Field, Heading, Loaded, Prose, ReadOnly, Tabs } from './parts.tsx'
import { type Column, Table } from './table.tsx'

const tabs = { users: 'Users', acls: 'ACLs' }

function SecurityHeading({
  tab,
  params,
  hint,
  children,
}: {
  tab: keyof typeof tabs
  params: Params
  hint: string
  children?: ComponentChildren
}) {
  return (
    <>
      <Heading title="Security">{children}</Heading>
      <Tabs label="Security" tabs={tabs} current={tab} />
      <div class="row">
        <Field
          label="Filter"
          hint={hint}
          value={params.filter}
          onChange={(filter) => replaceAddress(tab, { ...params, filter })}
        />
      </div>
    </>
  )
}

const includes = (text: string, filter: string) => text.toLowerCase().includes(filter.trim().toLowerCase())

export function UsersScreen({ params: { filter = '' } }: { params: Params }) {
  const polled = usePolled('users')
  return (
    <>
      <SecurityHeading tab="users" params={{ filter }} hint="Part of a name" />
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
                    <span class="name whole-word">{shownName(principal.replace(/^User:/, ''))}</span>{' '}
                    {principal === 'User:*' && <Badge>Everyone</Badge>}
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
                  aclCount === 0 ? 0 : <a href={link('acls', { user: principal })}>{numberText(aclCount)}</a>,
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

/** A filter is a part of a name, or the whole name of a resource, which a prefix or a star may cover. */
function matches(acl: Acl, filter: string): boolean {
  const named = { resourceType: acl.resourceType, resourceName: filter.trim(), patternType: 'literal' } as const
  return includes(acl.principal, filter) || includes(patternText(acl), filter) || covers(acl, named)
}

function OneUser({ user, rows }: { user: string; rows: readonly Acl[] }) {
  const sharedCount = user === 'User:*' ? 0 : rows.filter(({ principal }) => principal === 'User:*').length
  return (
    <p>
      Only the ACLs of <b>{principalText(user)}</b> are shown.{' '}
      {sharedCount > 0 && (
        <>
          The user also has the{' '}
          <a href={link('acls', { user: 'User:*' })}>{counted(sharedCount, 'ACL')} for everyone</a>.{' '}
        </>
      )}
      <a href={link('acls')}>Show all</a>
    </p>
  )
}

function StrayBlank({ name }: { name: string }) {
  return hasStrayBlank(name) ? <Badge tone="warn">Stray blank</Badge> : null
}

export function AclsScreen({ params: { filter = '', user = '' } }: { params: Params }) {
  const polled = usePolled('acls')
  const acls = polled.data
  const isReadOnly = useContext(ReadOnly)
  const changeColumn: Column<Acl> = {
    title: 'Change',
    class: 'actions',
    value: () => null,
    cell: (acl) => (
      <>
        <Action label="Edit" name={`Edit: ${aclText(acl)}`} tone="small">
          <AclDialog acls={acls!} edited={acl} />
        </Action>
        <Action label="Delete" name={`Delete: ${aclText(acl)}`} tone="small">
          <DeleteAclDialog acls={acls!} acl={acl} />
        </Action>
      </>
    ),
  }
  return (
    <>
      <SecurityHeading tab="acls" params={{ filter, user }} hint="Part of a principal or a resource">
        {acls?.rows && (
          <Action label="New ACL" tone="primary">
            <AclDialog acls={acls} />
          </Action>
        )}
      </SecurityHeading>
      <Loaded from={polled}>
        {({ rows, allowsByDefault }) =>
          rows === null ? (
            <p class="card padded">
              <Prose text="ACLs are off, so every client may do everything. `authorizer.class.name` turns them on." />
            </p>
          ) : (
            <>
              {user !== '' && <OneUser user={user} rows={rows} />}
              <Table
                label="ACLs"
                rows={rows.filter((acl) => acl.principal === (user || acl.principal) && matches(acl, filter))}
                keyOf={aclKey}
                empty={filter || user ? 'No ACL matches.' : 'No ACLs.'}
                columns={[
                  {
                    title: 'Principal',
                    class: 'wrap',
                    value: ({ principal }) => principal,
                    cell: ({ principal }) => (
                      <>
                        <span class="name whole-word">{principalText(principal)}</span>{' '}
                        <StrayBlank name={principal.replace(/^User:/, '')} />
                      </>
                    ),
                  },
                  {
                    title: 'Operation',
                    class: 'wrap',
                    value: ({ permission, operation }) => `${permission} ${operation}`,
                    cell: ({ permission, operation }) => (
                      <>
                        <Badge tone={permission === 'allow' ? 'accent' : 'bad'}>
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
                        <code class="name">
                          {shownName(acl.resourceName)}
                          {acl.patternType === 'prefixed' && '*'}
                        </code>{' '}
                        <StrayBlank name={acl.resourceName} />
                        <small>
                          {acl.resourceType}
                          {acl.patternType === 'prefixed' && ', by prefix'}
                          {/* A phone has no column for the host. */}
                          {acl.host !== '*' && `, from ${shownName(acl.host)}`}
                        </small>
                      </>
                    ),
                  },
                  { title: 'Host', class: 'minor', value: ({ host }) => shownName(host) },
                  ...(isReadOnly ? [] : [changeColumn]),
                ]}
              />
              <p class="muted">
                <Prose
                  text={`A resource that no ACL covers, by its name, a prefix or a star, is open to ${allowsByDefault ? 'everyone' : 'super users only'}. \`rookery acls\` changes many at once.`}
                />
              </p>
            </>
          )
        }
      </Loaded>
    </>
  )
}
