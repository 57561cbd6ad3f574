/** Several callers need longer, because the producer begins to hold small batches back only after some thousand messages. */
export const warmUpMessagesOf = (callers: number): number => (callers === 1 ? 1000 : 3500)
export const countedMessages = 500
