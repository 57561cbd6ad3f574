/**
 * Compiles a regular expression that a client has sent, at a bounded cost: the pattern of a subscription, or the filter of
 * ListTransactions.
 *
 * JavaScript's RegExp can take minutes for one name. RE2 takes one step for each character and each instruction of its
 * program, but a short text can make a large program: `(.?){999}` has 9 characters and 4,000 instructions. So the limit is on
 * the size with all repetitions written out. We estimate it before we compile, because compiling is the first costly step.
 */

/** Folding the case of a range outside ASCII takes up to 10 ms. */
const maxFoldedRanges = 4
/** The heap of a compiled pattern: a fixed part, and a part for each unit of its size. */
const fixedBytes = 8000
const bytesPerUnit = 300
/** The copies of a Unicode class compile quickly. But in an anchored pattern each has the class's ranges again. */
const unitsPerClassCopy = 25

export interface ClientPattern {
  /** True if the whole text matches. It takes up to `size` steps for each character. */
  matches(text: string): boolean
  readonly size: number
  /** An estimate of the heap that it takes. */
  readonly sizeBytes: number
}

/**
 * Returns the reason if the pattern is invalid or too costly. `maxSize` bounds the time to compile it, and to match one
 * character. Both run on the event loop.
 */
export async function compilePattern(pattern: string, maxSize: number): Promise<ClientPattern | string> {
  const tooLarge = `it is larger than ${maxSize} characters, with its repetitions written out`
  const estimate = pattern.length > maxSize ? pattern.length : expandedSize(pattern, 0)
  if (estimate > maxSize) return tooLarge
  const wideRanges = /\(\?[a-zA-Z]*i/.test(pattern) ? pattern.match(/-(?:\\x\{|[^ -~])/g) : null
  if ((wideRanges?.length ?? 0) > maxFoldedRanges)
    return `it ignores case and has more than ${maxFoldedRanges} ranges outside ASCII`
  const { RE2JS, RE2JSException } = await import('re2js')
  try {
    const compiled = RE2JS.compile(pattern)
    const size = compiled.programSize()
    if (size > maxSize + 100) return tooLarge
    return {
      // `compiled.matches` builds a DFA, which takes ten times as long on the worst patterns.
      matches: (text) => compiled.matcher(text).matches(),
      size,
      sizeBytes: fixedBytes + bytesPerUnit * Math.max(size, expandedSize(pattern, unitsPerClassCopy)),
    }
  } catch (error) {
    if (error instanceof RE2JSException) return error.message
    throw error
  }
}

/** Flags, quoted text, an escape, a character class, a counted repetition, or any other character. */
const token =
  /\(\?[a-zA-Z-]*\)|\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]?|\{(\d+)(?:,(\d*))?\}|./gs

/** Estimates the size of the compiled program, which has a copy of `x` for each count of `x{n}`. `copyUnits` is added for each copy of a Unicode class. */
function expandedSize(pattern: string, copyUnits: number): number {
  const outer: number[] = []
  let size = 0
  let last = 0
  let classesSize = 0
  for (const [text, min, max] of pattern.matchAll(token)) {
    if (text === '(') {
      outer.push(size)
      size = 0
    } else if (text === ')') {
      // An empty group takes instructions too.
      last = size + 1
      size = last + (outer.pop() ?? 0)
    } else if (text.startsWith('(') || text === '\\Q\\E' || '*+?'.includes(text)) {
      // A repetition after flags, an empty quote or a quantifier copies the item before them.
      last++
      size++
    } else if (min !== undefined) {
      // RE2 refuses a count above 1,000.
      const count = Math.min(Math.max(Number(min), Number(max ?? 0), 1), 1000)
      size += last * (count - 1)
      last *= count
    } else {
      // A Unicode class has hundreds of ranges, which are slow to compile.
      const isQuoted = text.startsWith('\\Q')
      const classCount = isQuoted ? 0 : (text.match(/\\[pP]/g)?.length ?? 0)
      last = isQuoted ? text.length : 1 + copyUnits * classCount
      size += last
      classesSize += 100 * classCount
    }
  }
  return outer.reduce((sum, each) => sum + each, size + classesSize)
}
