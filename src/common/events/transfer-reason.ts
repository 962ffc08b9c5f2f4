const descriptions = {
  requested: 'an operator requested it',
  shutdown: 'the leader is shutting down',
  removal: 'the leader is being removed or demoted',
  missingCode: 'the leader lacks the code of a state machine',
  replaying: 'the leader is still replaying its log',
  slow: "the leader's disk or CPU is clearly slower",
  priority: 'the target has a higher priority',
  unknown: 'the leader runs another release and gave no known reason',
} as const;

/** Why a leader transfers its leadership. These names are sent in gossip. */
export type TransferReason = keyof typeof descriptions;

export const parseTransferReason = (name = ''): TransferReason =>
  Object.hasOwn(descriptions, name) ? (name as TransferReason) : 'unknown';

export const describeTransferReason = (reason: TransferReason): string => descriptions[reason];
