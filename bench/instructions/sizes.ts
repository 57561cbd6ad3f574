export const warmUpMessages = 1000
export const countedMessages = 500
