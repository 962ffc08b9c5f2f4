import { encodeUtf8, endOfKey } from '../../common/codec/byte-string.ts';
import { branchOf, rootBranch, type Step } from '../../machines/etcd/steps.ts';
import { type EtcdLeaseId, noLeaseId } from '../../machines/leases/aliases.ts';
import type { Operation } from '../../machines/runtime/registry.ts';
import { singleOperation, type TransactionResult } from '../../machines/runtime/transaction.ts';
import type { Random } from '../core/random.ts';
import type { StoreHistory } from '../linearizability/store-history.ts';
import type {
  ObservedResult,
  RevisionCondition,
  StoreStep,
} from '../linearizability/store-operations.ts';
import type { StoreWrite } from './store-write.ts';

/**
 * Rewrites a store write with the operations of the etcd API, and sometimes adds what only they can
 * express. Returns the write unchanged if etcd has no equivalent.
 */
export function toEtcdWrite(random: Random, write: StoreWrite, history: StoreHistory): StoreWrite {
  const { request } = write;
  if (request.type === 'grant') {
    const id = random.chance(0.5) ? history.chooseLeaseId() : noLeaseId;
    return {
      request,
      transaction: singleOperation({ op: 'etcd.grant', id, ttlMs: request.ttlMs }),
    };
  }
  const [first] = request.steps;
  if (first?.type === 'revoke') {
    const operation: Operation = { op: 'etcd.revoke', id: history.getEtcdId(first.lease) };
    return { request, transaction: singleOperation(operation), observe: observeRevoke };
  }
  if (first?.type === 'add' || (first?.type === 'put' && first.ttlMs !== undefined)) return write;
  const storeSteps = varyPuts(random, request.steps, history.newestRevision);
  const steps: Step[] = [toTxnStep(rootBranch, request.conditions)];
  // For each step of the request, the branch that must run for it to take effect.
  const branches = storeSteps.map(step => {
    let branch = branchOf(0, true);
    if (step.type === 'put' && step.onlyIf !== undefined) {
      steps.push(toTxnStep(branch, [step.onlyIf]));
      branch = branchOf(steps.length - 1, true);
    }
    steps.push(toWriteStep(step, branch, lease => history.getEtcdId(lease)));
    return branch;
  });
  return {
    request: { ...request, steps: storeSteps },
    transaction: singleOperation({ op: 'etcd.txn', call: 0, steps }),
    observe: result => observeTxn(result, storeSteps, branches),
  };
}

function varyPuts(random: Random, steps: readonly StoreStep[], seen: number): readonly StoreStep[] {
  const [first] = steps;
  if (first?.type !== 'put' || first.lease !== undefined) return steps;
  return steps.map((step, index) => {
    if (step.type !== 'put' || random.chance(0.5)) return step;
    if (index === 0) return { ...step, keepsLease: true };
    // The first step writes this key, which the nested comparison must not see.
    return { ...step, onlyIf: { key: first.key, revision: random.pick([0, seen]) } };
  });
}

const toTxnStep = (branch: number, conditions: readonly RevisionCondition[]): Step => ({
  kind: 'txn',
  branch,
  compare: conditions.map(({ key, revision: number }) => {
    const start = encodeUtf8(key);
    return { target: 'modRevision', start, end: endOfKey(start), is: '=', number };
  }),
});

function toWriteStep(step: StoreStep, branch: number, getId: (lease: number) => EtcdLeaseId): Step {
  if (step.type === 'delete') {
    const bounds = { start: encodeUtf8(step.start), end: encodeUtf8(step.end) };
    return { kind: 'delete', branch, ...bounds, wantsPrevious: false };
  }
  const { key, value, lease, keepsLease } = step as Extract<StoreStep, { type: 'put' }>;
  const id = lease === undefined ? noLeaseId : getId(lease);
  const content = { key: encodeUtf8(key), value: encodeUtf8(value) };
  return {
    kind: 'put',
    branch,
    ...content,
    lease: keepsLease ? undefined : id,
    wantsPrevious: false,
  };
}

/** An abort means that the lease had already ended. */
const observeRevoke = ({ type }: TransactionResult): ObservedResult => ({
  type: 'done',
  succeeded: true,
  revision: undefined,
  found: [type === 'done' ? 1 : 0],
});

function observeTxn(
  result: TransactionResult,
  steps: readonly StoreStep[],
  branches: readonly number[],
): ObservedResult {
  const [outcome] = result.type === 'done' ? result.answers : [];
  if (outcome?.op !== 'etcd.txn') return { type: 'aborted' };
  const succeeded = outcome.branches.includes(branchOf(0, true));
  const found = (succeeded ? steps : []).map(({ type }, index) => {
    if (type === 'delete') return outcome.deleted;
    return outcome.branches.includes(branches[index] ?? rootBranch) ? 'written' : 'skipped';
  });
  return { type: 'done', succeeded, revision: outcome.revision, found };
}
