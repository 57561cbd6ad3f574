import { count, distinct } from './numbers.ts'
import { escapeMarkup } from './print.ts'
import { mediansOf, originText, type Row, valuesOf } from './rows.ts'
import { runsText, systemText } from './table.ts'

export interface Bar {
  /** The title above the bars that are compared. */
  readonly group: string
  readonly label: string
  /** The lengths of the bar's parts, by their names in the legend. */
  readonly parts: Readonly<Record<string, number | undefined>>
  /** The lowest and the highest run, drawn as a line. */
  readonly range?: readonly [number, number] | undefined
  readonly text: string
}

export interface Chart {
  readonly title: string
  /** The names of the parts, from left to right. A name's place decides its colour. */
  readonly legend: readonly string[]
  readonly bars: readonly Bar[]
  /** The bars that share a scale. */
  readonly scale: 'chart' | 'group' | 'bar'
  readonly footer: string
}

/** Okabe and Ito's palette, which colour-blind readers can tell apart. */
export const colors = ['#56b4e9', '#d55e00', '#f0e442', '#0072b2', '#e69f00', '#cc79a7', '#009e73']
export const margin = 16
const [width, barsLeft, barsWidth, rowHeight] = [880, 320, 490, 18]

/** An SVG with a group for each case, and a bar with the median of one figure for each system. */
export function figureChart(rows: readonly Row[], title: string, name: string): string {
  const shown = rows.filter((row) => valuesOf(row, name).length > 0)
  const bars = shown.map((row): Bar => {
    const names = { group: row.case, label: systemText([row]) }
    if (row.isSteady === false) return { ...names, parts: {}, text: 'not steady' }
    const [values, median] = [valuesOf(row, name), mediansOf(row)[name]!]
    return {
      ...names,
      parts: { [row.system]: median },
      range: [Math.min(...values), Math.max(...values)],
      text: count(median),
    }
  })
  const legend = [...new Set(shown.map(({ system }) => system))]
  const footer = `Runs: ${distinct(shown, runsText)}. Each load has its own scale. A bar is the median, and a line the range of several runs.\n${originText(shown)}`
  return barChart({ title, legend, bars, scale: 'group', footer })
}

/** An SVG of horizontal, stacked bars. */
export function barChart({ title, legend, bars, scale, footer }: Chart): string {
  const shapes: string[] = []
  let x = margin
  for (const [i, name] of legend.entries()) {
    if (!bars.some(({ parts }) => parts[name])) continue
    shapes.push(box(x, 52, 13, colors[i]!, name), text(x + 18, 52, name))
    x += 36 + 6.5 * name.length
  }
  let y = 56
  for (const [name, group] of Map.groupBy(bars, (bar) => bar.group)) {
    y += 30
    shapes.push(text(margin, y, name, 'font-weight="bold"'))
    for (const bar of group) {
      y += rowHeight
      const longest = Math.max(...{ chart: bars, group, bar: [bar] }[scale].map(lengthOf))
      shapes.push(...shapesOf(bar, legend, y, barsWidth / (longest || 1)))
    }
  }
  return svgOf(title, shapes, y, footer)
}

/** Puts a title above `body`, and the lines of `footer` below its `bottom`. */
export function svgOf(title: string, body: readonly string[], bottom: number, footer: string): string {
  const shapes = [text(margin, 26, title, 'font-size="15" font-weight="bold"'), ...body]
  let y = bottom + 12
  for (const line of footer.split('\n')) {
    y += rowHeight
    shapes.push(text(margin, y, line, 'fill="#666"'))
  }
  const size = `width="${width}" height="${y + margin}" viewBox="0 0 ${width} ${y + margin}"`
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" ${size} role="img" font-family="sans-serif" font-size="12" fill="#222">`,
    `<title>${escapeMarkup(title)}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    ...shapes,
    '</svg>\n',
  ].join('\n')
}

function lengthOf({ parts, range }: Bar): number {
  return Math.max(
    range?.[1] ?? 0,
    Object.values(parts).reduce((sum: number, part = 0) => sum + part, 0),
  )
}

function shapesOf(bar: Bar, legend: readonly string[], y: number, pixelsPerUnit: number): string[] {
  const shapes = [text(barsLeft - 8, y, bar.label, 'text-anchor="end"')]
  const xOf = (value: number) => barsLeft + value * pixelsPerUnit
  let start = 0
  for (const [i, name] of legend.entries()) {
    const value = bar.parts[name] ?? 0
    if (value > 0) shapes.push(box(xOf(start), y, value * pixelsPerUnit, colors[i]!, `${name}: ${count(value)}`))
    start += value
  }
  const [low, high] = (bar.range ?? []).map((value) => xOf(value).toFixed(1))
  if (low !== high) shapes.push(`<path d="M${low} ${y - 8}v7m0 -3.5H${high}m0 -3.5v7" stroke="#222" fill="none"/>`)
  return [...shapes, text(xOf(lengthOf(bar)) + 6, y, bar.text)]
}

/** `y` is the baseline of the text beside it. */
export function box(x: number, y: number, boxWidth: number, color: string, title: string): string {
  return `<rect x="${x.toFixed(1)}" y="${y - 11}" width="${boxWidth.toFixed(1)}" height="13" fill="${color}"><title>${escapeMarkup(title)}</title></rect>`
}

export function text(x: number, y: number, content: string, attributes = ''): string {
  return `<text ${`x="${x.toFixed(1)}" y="${y}" ${attributes}`.trim()}>${escapeMarkup(content)}</text>`
}
