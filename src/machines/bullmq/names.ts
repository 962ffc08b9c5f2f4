/* The names and limits that the machine and the SDK share. This file has no imports. */

/** An event that only wakes workers. Listeners do not receive it. */
export const settingsEvent = 'gossip-raft:settings';

export const defaultPrefix = 'bull';

/** A queue keeps its name under the default prefix, and is called `PREFIX:NAME` under another. */
export const toQueueName = (prefix: string, name: string): string =>
  prefix === defaultPrefix && !name.includes(':') ? name : `${prefix}:${name}`;

/** Returns BullMQ's qualified name of a queue. */
export const qualify = (queue: string): string =>
  queue.includes(':') ? queue : `${defaultPrefix}:${queue}`;

/** The inverse of `qualify`. */
export function unqualify(qualifiedName: string): string {
  const end = qualifiedName.lastIndexOf(':');
  if (end < 0) return qualifiedName;
  return toQueueName(qualifiedName.slice(0, end), qualifiedName.slice(end + 1));
}

/** Returns the key under which BullMQ knows a job in a flow. */
export const toJobKey = ({ queue, id }: { readonly queue: string; readonly id: string }): string =>
  `${qualify(queue)}:${id}`;

/** The most jobs that one query reads by their IDs. */
export const jobsPerReadMax = 500;
/** The most jobs of a flow. All other writes wait while it is added. */
export const flowJobsMax = 100_000;
/** A flow that is too large for one request arrives in up to this many parts. */
export const flowPartsMax = 100;
