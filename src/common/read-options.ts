/** Options for a linearizable read that the leader serves under its lease. */
export const leaseReadOptions = { consistency: 'lease' } as const;
