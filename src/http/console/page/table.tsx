import { type ComponentChildren, Fragment } from 'preact'
import { useState } from 'preact/hooks'
import { type SortValue, sortedBy } from '../api/order.ts'
import type { Page } from '../api/paging.ts'
import type { Params } from './address.ts'
import { numberText, visible } from './format.ts'
import { Empty } from './parts.tsx'

interface Drawn<Row> {
  readonly title: string
  /**
   * A `minor` column is hidden on a phone. A `number` column is aligned right, and sorts the largest first. A `wrap` column
   * breaks between names, and a `wrap free` one anywhere.
   */
  readonly class?: string
  cell(row: Row): ComponentChildren
}

export interface Column<Row> extends Omit<Drawn<Row>, 'cell'>, Partial<Pick<Drawn<Row>, 'cell'>> {
  /** The column sorts by this value, and shows it if there is no `cell`. */
  value(row: Row): SortValue
}

interface PagedColumn<Row> extends Drawn<Row> {
  /** The node's name for this order. */
  readonly sort: string
}

interface Order {
  /** Index of the column; -1 for the order in which the rows came. */
  readonly column: number
  readonly isDescending: boolean
}

interface Common<Row> {
  readonly label: string
  readonly empty?: ComponentChildren
  /** As for `Empty`. */
  readonly isPartial?: boolean
  /** Names the rows that are missing below this one. It is shown while the rows have their given order. */
  readonly gapAfter?: (row: NoInfer<Row>) => string | undefined
  /** Keeps the focus on its row when rows move. */
  readonly keyOf?: (row: NoInfer<Row>) => string
}

interface TableProps<Row> extends Common<Row> {
  readonly rows: readonly Row[]
  readonly columns: readonly Column<NoInfer<Row>>[]
  readonly pageSize?: number
}

/** A list that the page holds whole. It is sorted first, and then divided into pages. */
export function Table<Row>({ rows, columns, pageSize = 100, ...common }: TableProps<Row>) {
  const [wanted, setPage] = useState(0)
  const [order, setOrder] = useState<Order>({ column: -1, isDescending: false })
  const column = columns[order.column]
  const sorted = column === undefined ? rows : sortedBy(rows, column.value, order.isDescending)
  const page = Math.max(0, Math.min(wanted, Math.ceil(rows.length / pageSize) - 1))
  return (
    <>
      <Grid
        {...common}
        rows={sorted.slice(page * pageSize, (page + 1) * pageSize)}
        columns={columns.map((each) => ({ cell: (row: Row) => valueText(each.value(row)), ...each }))}
        order={order}
        onOrder={(next) => {
          setOrder(next)
          setPage(0)
        }}
      />
      <Pager page={page} pageSize={pageSize} total={rows.length} onPage={setPage} />
    </>
  )
}

function valueText(value: SortValue): string {
  return typeof value === 'string' ? visible(value) : numberText(value)
}

/** The input of a call that returns a `Page`, from the parameters of the address. */
export function pagedQuery({ filter, sort, descending, page }: Params) {
  return { filter, sort, isDescending: descending !== undefined, page: Number(page ?? 0) }
}

interface PagedProps<Row> extends Common<Row> {
  readonly list: Page<Row>
  /** The list is sorted by the first column unless the address names another. */
  readonly columns: readonly PagedColumn<Row>[]
  readonly params: Params
  onChange(params: Params): void
}

/** One page of a list that the node sorts. Order and page are in the address. */
export function PagedTable<Row>({ list, params, onChange, ...common }: PagedProps<Row>) {
  const { columns } = common
  const column = Math.max(
    0,
    columns.findIndex(({ sort }) => sort === params.sort),
  )
  return (
    <>
      <Grid
        {...common}
        rows={list.rows}
        order={{ column, isDescending: 'descending' in params }}
        onOrder={(next) =>
          onChange({ ...params, page: '', sort: columns[next.column]!.sort, descending: next.isDescending ? 'on' : '' })
        }
      />
      <Pager {...list} onPage={(page) => onChange({ ...params, page: String(page) })} />
    </>
  )
}

interface GridProps<Row> extends Common<Row> {
  readonly rows: readonly Row[]
  readonly columns: readonly Drawn<Row>[]
  readonly order: Order
  onOrder(order: Order): void
}

function Grid<Row>({
  label,
  rows,
  columns,
  empty = 'None',
  isPartial,
  keyOf,
  gapAfter,
  order,
  onOrder,
}: GridProps<Row>) {
  if (rows.length === 0) return <Empty isPartial={isPartial}>{empty}</Empty>
  const direction = order.isDescending ? 'descending' : 'ascending'
  const sortBy = (column: number) =>
    onOrder({
      column,
      isDescending: column === order.column ? !order.isDescending : /\bnumber\b/.test(columns[column]!.class ?? ''),
    })
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a wide table must scroll by keyboard
    <section class="card scroll" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            {columns.map((column, index) => (
              <th
                key={index}
                scope="col"
                class={column.class}
                aria-sort={index === order.column ? direction : undefined}
              >
                <button type="button" onClick={() => sortBy(index)}>
                  {column.title}
                </button>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
            <Fragment key={keyOf?.(row) ?? index}>
              <tr>
                {columns.map((column, position) => (
                  <td key={position} class={column.class}>
                    {contentOf(column, row)}
                  </td>
                ))}
              </tr>
              {order.column < 0 && gapAfter?.(row) && (
                <tr>
                  <td colSpan={columns.length} class="wrap warn">
                    {gapAfter(row)}
                  </td>
                </tr>
              )}
            </Fragment>
          ))}
        </tbody>
      </table>
    </section>
  )
}

function contentOf<Row>(column: Drawn<Row>, row: Row): ComponentChildren {
  const content = column.cell(row)
  const classes = column.class?.split(' ') ?? []
  const hasNames = typeof content === 'string' && classes.includes('wrap') && !classes.includes('free')
  return hasNames ? <Names text={content} /> : content
}

/** Text that breaks between its words. A browser would also break a name at a hyphen, or to narrow its column. */
export function Names({ text }: { text: string }) {
  return (
    <>
      {text.split(/(\s+)/).map((part, index) =>
        index % 2 === 1 ? (
          part
        ) : (
          <span key={index} class="name">
            {part}
          </span>
        ),
      )}
    </>
  )
}

/** A value that breaks at spaces, and after the commas and colons of JSON. Only a word that fills a line is broken. */
export function Words({ text }: { text: string }) {
  return (
    <>
      {visible(text)
        .split(/(\s+|(?<=,|":))/)
        .map((part, index) =>
          index % 2 === 1 || part === '' ? (
            part
          ) : (
            <span key={index} class="token">
              {part}
            </span>
          ),
        )}
    </>
  )
}

function Pager({ page, pageSize, total, onPage }: Omit<Page<unknown>, 'rows'> & { onPage(page: number): void }) {
  if (total <= pageSize) return null
  const end = Math.min(total, (page + 1) * pageSize)
  return (
    <div class="bar">
      <span class="muted grow" role="status">
        {numberText(page * pageSize + 1)}–{numberText(end)} of {numberText(total)}
      </span>
      <button type="button" disabled={page === 0} onClick={() => onPage(page - 1)}>
        Previous
      </button>
      <button type="button" disabled={end === total} onClick={() => onPage(page + 1)}>
        Next
      </button>
    </div>
  )
}

/** Sorts `orders-10` after `orders-2`. */
export function partitionOrder({ topic, partition }: { topic: string; partition: number }): string {
  return `${topic} ${String(partition).padStart(10, '0')}`
}
