import { type MessageType, request, response } from '../encoding/message.ts'
import { arrayOf, boolean, int16, int32, longArray, string } from '../encoding/schema.ts'

export const ListGroupsRequest = request({
  apiKey: 16,
  name: 'ListGroups',
  versions: '0-5',
  flexible: '3+',
  fields: {
    statesFilter: arrayOf(string(), { versions: '4+' }),
    typesFilter: arrayOf(string(), { versions: '5+' }),
    /** Only Rookery knows it: asks for `partitionCount` and `listedPartitions`. */
    asksPartitions: boolean({ versions: '3+', default: false, ignorable: true, tag: 10_000 }),
    /** Only Rookery knows it, from 0.16 on: asks for the groups with offsets or share state in this topic. */
    topicFilter: string({ versions: '3+', nullable: true, default: null, ignorable: true, tag: 10_001 }),
  },
})
export type ListGroupsRequest = MessageType<typeof ListGroupsRequest>

export const listedGroupFields = {
  groupId: string(),
  protocolType: string(),
  groupState: string({ versions: '4+', ignorable: true }),
  groupType: string({ versions: '5+', ignorable: true }),
}

export const ListGroupsResponse = response({
  apiKey: 16,
  name: 'ListGroups',
  versions: '0-5',
  flexible: '3+',
  fields: {
    throttleTimeMs: int32({ versions: '1+', ignorable: true }),
    errorCode: int16(),
    groups: longArray(listedGroupFields),
    /** The partitions of `__consumer_offsets`, and those of them whose groups are in this response. -1 if not told. */
    partitionCount: int32({ versions: '3+', default: -1, tag: 10_000 }),
    listedPartitions: arrayOf(int32(), { versions: '3+', tag: 10_001 }),
    /** The broker has applied `topicFilter`. */
    isOfTopic: boolean({ versions: '3+', default: false, tag: 10_002 }),
  },
})
export type ListGroupsResponse = MessageType<typeof ListGroupsResponse>
