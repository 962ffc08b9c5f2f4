/** Describes a member that has lost its data directory, or runs with another one. */
export const describeWrongDirectory = (id: string) =>
  ({
    code: 'wrongDataDirectory',
    servers: [id],
    cause: `${id} started with another data directory than the one it is registered with`,
    remedy: `Mount its disk, or run "gossip-raft member replace ${id}".`,
  }) as const;
