import { truncateUtf8 } from '../../common/codec/byte-string.ts';
import { text } from '../../common/codec/codecs.ts';
import { featureLevels } from '../../common/feature-levels.ts';
import { quoteToken } from '../../common/tokenize.ts';
import type { Draft } from '../contract/draft.ts';
import { type JumpPoint, operation, unitCost } from '../contract/machine.ts';
import { noResultBytes } from '../contract/memory-estimate.ts';
import { remedyWithReserve } from '../contract/when-full.ts';
import { needsServer } from './permissions.ts';
import { type AuditRecord, type AuthState, authLimits, authSlot, updateAuth } from './state.ts';

/** Encodes a record number as a string that sorts in numeric order. */
export const auditKey = (recordNumber: number): string =>
  recordNumber.toString(16).padStart(14, '0');

/** Appends an audit record, and drops the oldest one beyond the limit. */
export function appendAuditRecord(draft: Draft, author: string, action: string): void {
  const state = draft.get(authSlot);
  const record = {
    number: state.revision + 1,
    atMs: draft.at.wallMs,
    author: truncateUtf8(author, authLimits.authorBytes),
    action: truncateUtf8(action, authLimits.actionBytes),
  };
  updateAuth(draft, addRecord(state, record));
}

export const restoreAction = 'RESTORE';

/** Records a restore under `number`, from which later records continue. */
export const recordRestore = (state: AuthState, number: number, at: JumpPoint): AuthState => ({
  ...state,
  ...addRecord(state, { number, atMs: at.wallMs, author: 'leader', action: restoreAction }),
});

function addRecord(
  { audit }: AuthState,
  record: AuditRecord,
): Pick<AuthState, 'audit' | 'revision'> {
  let auditTrail = audit.with(auditKey(record.number), record);
  const [oldestRecord] = auditTrail.entries();
  if (oldestRecord && auditTrail.size > authLimits.auditRecords)
    auditTrail = auditTrail.without(oldestRecord[0]);
  return { audit: auditTrail, revision: record.number };
}

/** Returns the retained records whose number is greater than `after`, oldest first. */
export const listAuditRecords = ({ audit }: AuthState, after: number): AuditRecord[] =>
  Array.from(audit.entries(auditKey(after + 1)), ([, entry]) => entry);

const untruncatedTextCodec = text({ max: 64 * 1024 });

/** Records an admin action that is not an operation, such as a backup or a membership change. */
export const recordAuditAction = operation({
  code: 16,
  since: featureLevels.auth,
  input: { author: untruncatedTextCodec, action: untruncatedTextCodec },
  output: {},
  permission: needsServer,
  proposedBy: 'client',
  isAudited: false,
  whenFull: remedyWithReserve,
  resultBytes: noResultBytes,
  cost: unitCost,
  apply: (draft, { author, action }) => {
    appendAuditRecord(draft, author, action);
    return {};
  },
  text: ({ author, action }) => `AUTH RECORD ${quoteToken(action)} BY ${quoteToken(author)}`,
});
