export type Removal = {
  readonly reason: string;
  /**
   * An export or a member of any type (`patienceMs`), a member of one exported type
   * (`ClusterClient.list`), a query (`journal.entries`), a field of a message (`Message.field`), or
   * another name in `surface.txt`.
   */
  readonly names: readonly string[];
  /**
   * Set for a deliberate break of names that the manual shows. With an entry point, each name is the
   * end of a path in its types, such as `backoff.type`.
   */
  readonly breaks?: { readonly entryPoint?: string; readonly upgradeStep: string };
};

/**
 * The names of the previous release that this version removes or changes. The user manual of that
 * release must not show them unless they have an upgrade step, and its clients and servers must work
 * without them. `npm run release` empties this list.
 */
export const removals: readonly Removal[] = [
  ...['client', 'jobs', 'bullmq'].map(entryPoint => ({
    reason: 'The result only repeated the option `untilCaughtUp`',
    names: ['consume'],
    breaks: {
      entryPoint: `gossip-raft/${entryPoint}`,
      upgradeStep: 'With `untilCaughtUp`, `consume` resolves only once it has caught up',
    },
  })),
  {
    reason: 'Every error has the name of its class.',
    names: ['KeyValueError.name'],
    breaks: {
      entryPoint: 'gossip-raft/client',
      upgradeStep: 'Compare `error.name` with `KeyValueError`, or use `instanceof`',
    },
  },
];
