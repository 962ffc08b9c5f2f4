/** The code, detail and hint for each abort of a consumer's operation that has no argument. */
export const consumerProblemTexts = {
  consumerFilter: [
    'consumerConflict',
    'a consumer of this name exists with another stream or prefix',
    'Choose another name, or remove it with "gossip-raft consumer remove NAME".',
  ],
  consumerRestored: [
    'consumerConflict',
    'the cluster was restored or replaced, and no longer has the entries that were read',
    "Nothing was changed. Read again from the consumer's stored position.",
  ],
} as const;
