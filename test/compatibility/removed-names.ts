export type Removal = {
  readonly reason: string;
  /**
   * An export or a member of any type (`patienceMs`), a member of one exported type
   * (`ClusterClient.list`), a query (`journal.entries`), a field of a message (`Message.field`), or
   * another name in `surface.txt`.
   */
  readonly names: readonly string[];
};

/**
 * The names of the previous release that this version removes or changes. The user manual of that
 * release must not show them, and its clients and servers must work without them. `npm run release`
 * empties this list.
 */
export const removals: readonly Removal[] = [
  {
    reason: 'Clients used them only with servers before 0.10.0.',
    names: [
      'journal.entries',
      'journal.firstWithin',
      'journal.rules',
      'journal.consumers',
      'BackupLogRequest.accepts_follower',
    ],
  },
  {
    reason: 'They were deprecated spellings of other names.',
    names: [
      'utf8BytesOf',
      'byteStringOf',
      'bytesOf',
      'UnfitKey',
      'ReadDemand',
      'KeyRangeChoice',
      'TransactAnswer',
      'ClusterClient.list',
      'openedDoor',
      'stillHolds',
      'patienceMs',
      'JobNews',
      'NewJobOfQueue',
    ],
  },
];
