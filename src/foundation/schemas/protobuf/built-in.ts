import type { DescFile } from '@bufbuild/protobuf'
import type { FileDescriptorProto } from '@bufbuild/protobuf/wkt'
import { wellKnown } from './model.ts'

/** The descriptor of a file such as `google/protobuf/timestamp.proto`. */
export function wellKnownFile(name: string): FileDescriptorProto | undefined {
  if (!name.startsWith('google/protobuf/')) return undefined
  const exported = `file_${name.replace(/\.proto$/, '').replaceAll('/', '_')}`
  const file = (wellKnown() as unknown as Record<string, DescFile | undefined>)[exported]
  return file?.proto.name === name ? file.proto : undefined
}

const proto3 = (packageName: string, body: string) => `syntax = "proto3"; package ${packageName}; ${body}`
const imports = (name: string) => `import "google/protobuf/${name}.proto";`

/** Values that are numbered from 0. */
const enumOf = (name: string, values: string) =>
  `enum ${name} { ${values
    .split(' ')
    .map((value, number) => `${value} = ${number};`)
    .join(' ')} }`

/** Fields that are numbered from 1. */
const messageOf = (name: string, ...fields: string[]) =>
  `message ${name} { ${fields.map((field, index) => `${field} = ${index + 1};`).join(' ')} }`

const all = (type: string, names: string) => names.split(' ').map((name) => `${type} ${name}`)

const googleTypes = {
  calendar_period: enumOf('CalendarPeriod', 'CALENDAR_PERIOD_UNSPECIFIED DAY WEEK FORTNIGHT MONTH QUARTER HALF YEAR'),
  color:
    imports('wrappers') + messageOf('Color', ...all('float', 'red green blue'), 'google.protobuf.FloatValue alpha'),
  date: messageOf('Date', ...all('int32', 'year month day')),
  datetime: `${imports('duration')}
    message DateTime {
      int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5; int32 seconds = 6; int32 nanos = 7;
      oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; }
    }
    ${messageOf('TimeZone', ...all('string', 'id version'))}`,
  dayofweek: enumOf('DayOfWeek', 'DAY_OF_WEEK_UNSPECIFIED MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY'),
  decimal: messageOf('Decimal', 'string value'),
  expr: messageOf('Expr', ...all('string', 'expression title description location')),
  fraction: messageOf('Fraction', ...all('int64', 'numerator denominator')),
  interval: imports('timestamp') + messageOf('Interval', ...all('google.protobuf.Timestamp', 'start_time end_time')),
  latlng: messageOf('LatLng', ...all('double', 'latitude longitude')),
  localized_text: messageOf('LocalizedText', ...all('string', 'text language_code')),
  money: messageOf('Money', 'string currency_code', 'int64 units', 'int32 nanos'),
  month: enumOf(
    'Month',
    'MONTH_UNSPECIFIED JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER',
  ),
  phone_number: `message PhoneNumber {
      ${messageOf('ShortCode', ...all('string', 'region_code number'))}
      oneof kind { string e164_number = 1; ShortCode short_code = 2; }
      string extension = 3;
    }`,
  postal_address: messageOf(
    'PostalAddress',
    'int32 revision',
    ...all('string', 'region_code language_code postal_code sorting_code administrative_area locality sublocality'),
    ...all('repeated string', 'address_lines recipients'),
    'string organization',
  ),
  quaternion: messageOf('Quaternion', ...all('double', 'x y z w')),
  timeofday: messageOf('TimeOfDay', ...all('int32', 'hours minutes seconds nanos')),
}

const metaExtensions = Object.entries({
  File: 'file',
  Message: 'message',
  Field: 'field',
  Enum: 'enum',
  EnumValue: 'enum_value',
})

/** The other files that serializers import without registering them. Only their names and numbers matter here. */
export const builtInTexts: ReadonlyMap<string, string> = new Map([
  ...Object.entries(googleTypes).map(
    ([name, body]) => [`google/type/${name}.proto`, proto3('google.type', body)] as const,
  ),
  [
    'confluent/meta.proto',
    proto3(
      'confluent',
      imports('descriptor') +
        messageOf('Meta', 'string doc', 'map<string, string> params', 'repeated string tags') +
        metaExtensions
          .map(([type, name]) => `extend google.protobuf.${type}Options { Meta ${name}_meta = 1088; }`)
          .join(' '),
    ),
  ],
  [
    'confluent/type/decimal.proto',
    proto3('confluent.type', messageOf('Decimal', 'bytes value', 'uint32 precision', 'int32 scale')),
  ],
  ['confluent/type/variant.proto', proto3('confluent.type', messageOf('Variant', ...all('bytes', 'metadata value')))],
])
