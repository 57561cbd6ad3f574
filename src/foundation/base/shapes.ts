import { isUuid } from './ids.ts'

/** Checks the form of a value that came from outside the process. */
export type Shape = (value: unknown) => boolean

/** True for an object that is neither null nor an array. */
export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

const text: Shape = (value) => typeof value === 'string'
const flag: Shape = (value) => typeof value === 'boolean'
const real: Shape = (value) => typeof value === 'number'
/** A whole number of JavaScript's safe range. */
const whole: Shape = (value) => Number.isSafeInteger(value)
/** An id in Kafka's text form. */
const uuid: Shape = (value) => typeof value === 'string' && isUuid(value)

function oneOf(...allowed: readonly string[]): Shape {
  return (value) => typeof value === 'string' && allowed.includes(value)
}

function nullable(shape: Shape): Shape {
  return (value) => value === null || shape(value)
}

function either(...options: readonly Shape[]): Shape {
  return (value) => options.some((shape) => shape(value))
}

function arrayOf(shape: Shape): Shape {
  return (value) => Array.isArray(value) && value.every((each) => shape(each))
}

/** A JSON object with any keys. */
function recordOf(content: Shape): Shape {
  return (value) => isObject(value) && Object.values(value).every((each) => content(each))
}

function mapOf(key: Shape, content: Shape): Shape {
  return (value) => value instanceof Map && [...value].every(([each, of]) => key(each) && content(of))
}

/** Fields that may be missing are in `optional`. Others than those named are ignored: a newer node may say more. */
function struct(fields: Readonly<Record<string, Shape>>, optional: Readonly<Record<string, Shape>> = {}): Shape {
  return (value) => {
    if (!isObject(value)) return false
    return (
      Object.entries(fields).every(([name, shape]) => shape(value[name])) &&
      Object.entries(optional).every(([name, shape]) => value[name] === undefined || shape(value[name]))
    )
  }
}

/** The basic shapes, and the functions that combine them. */
export const shapes = { text, flag, real, whole, uuid, oneOf, nullable, either, arrayOf, recordOf, mapOf, struct }
