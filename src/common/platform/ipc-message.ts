/**
 * Whether a message on an IPC channel is one of ours, which all have a `type`. Under `node --watch`,
 * Node.js reports each module that a child loads on the same channel.
 */
export const isOwnMessage = <Message extends { readonly type: string }>(
  message: unknown,
): message is Message => typeof (message as Partial<Message> | null)?.type === 'string';
