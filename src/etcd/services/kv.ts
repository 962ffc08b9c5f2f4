import { getKeysState } from '../../machines/etcd/state.ts';
import { isWrite } from '../../machines/etcd/steps.ts';
import { estimateStep, needsSteps, type TxnOutcome } from '../../machines/etcd/txn.ts';
import { estimateRows } from '../../machines/kv/read-range.ts';
import { bytesPerRow } from '../../machines/runtime/quota/write-cost.ts';
import { type Call, writeMaxBytes } from '../core/call.ts';
import { dataRule } from '../core/caller.ts';
import type { EtcdMember } from '../core/member.ts';
import { waitForReadTurn } from '../core/read-turn.ts';
import { encodeWithinBudget } from '../core/response-meter.ts';
import { EtcdError, etcdError, toEtcdError } from '../wire/errors.ts';
import { type Encoded, type Int64, type RequestOp, toNumber } from '../wire/messages.ts';
import { type ParsedTxn, parseOperation } from './parse-txn.ts';
import { ResponseEncoder } from './txn-response.ts';

/** Serves Range, Put, DeleteRange and Txn, which differ only in their outermost operation. */
export function runOperation(
  member: EtcdMember,
  operation: RequestOp,
  call: Call,
  requestBytes: number,
): Promise<Encoded> {
  const txn = parseOperation(operation);
  if (!txn.steps.some(isWrite)) return read(member, txn, call);
  if (requestBytes > writeMaxBytes) throw etcdError('requestTooLarge');
  return write(member, txn, call);
}

async function read(
  member: EtcdMember,
  txn: ParsedTxn,
  { caller, memory }: Call,
): Promise<Encoded> {
  const { steps, rangeOptions, isSerializable } = txn;
  const rule = dataRule(states => needsSteps(states, steps));
  const admission = caller.admit(rule);
  if (admission !== undefined) await admission;
  // A transaction of comparisons alone has no range that could ask for stale data.
  if (!isSerializable || rangeOptions.length === 0) await member.linearize();
  const rows = estimateRead(member, txn);
  const turn = waitForReadTurn(member, caller, rows);
  if (turn !== undefined) await turn;
  // The entries that were applied during the wait may have revoked the caller's access.
  const denial = caller.check(rule);
  if (denial !== undefined) throw denial;
  const outcome = member.read(steps);
  return await encodeResponse(member, txn, outcome, memory, rows);
}

function estimateRead({ context }: EtcdMember, { steps, rangeOptions }: ParsedTxn): number {
  const { states } = context.applyLoop.state;
  return steps.reduce((rows, step, index) => {
    const options = rangeOptions[index];
    if (step.kind !== 'range' || options === undefined) return rows + estimateStep(step, states);
    const { start, end, revision } = step;
    return (
      rows + Math.max(1, estimateRows(getKeysState(states), { start, end, revision, ...options }))
    );
  }, 0);
}

async function write(
  member: EtcdMember,
  txn: ParsedTxn,
  { caller, memory }: Call,
): Promise<Encoded> {
  const outcome = await member.transact(caller, txn.steps);
  const { revision } = outcome;
  try {
    const rows = outcome.steps.reduce((sum, step) => sum + 1 + (step?.previous.length ?? 0), 0);
    return await encodeResponse(member, txn, outcome, memory, rows);
  } catch (error) {
    const reason = toEtcdError(error);
    if (reason === undefined) throw error;
    // The usual error would tell the client that the write had no effect.
    const problem = `the write committed at revision ${revision}, but its response is too large`;
    throw new EtcdError('unknown', `etcdserver: ${problem}`, reason.detail);
  }
}

function encodeResponse(
  member: EtcdMember,
  txn: ParsedTxn,
  outcome: TxnOutcome,
  memory: Call['memory'],
  rows: number,
): Promise<Encoded> {
  const header = member.header(outcome.revision);
  return encodeWithinBudget(memory, rows * bytesPerRow, meter =>
    new ResponseEncoder(txn, outcome, meter).encodeStep(header),
  );
}

export async function compact(
  member: EtcdMember,
  request: { readonly revision: Int64 },
  { caller }: Call,
): Promise<object> {
  const revision = toNumber(request.revision);
  if (revision < 0) throw etcdError('compacted');
  const result = await member.write(caller, { op: 'etcd.compact', revision });
  return { header: member.header(result.revision) };
}
