import { encodeUtf8 } from '../../../common/codec/byte-string.ts';
import { branchOf, type Comparison, rootBranch, type Step } from '../../../machines/etcd/steps.ts';
import { type EtcdLeaseId, noLeaseId, toEtcdLeaseId } from '../../../machines/leases/aliases.ts';
import type { Operation } from '../../../machines/runtime/registry.ts';
import type { Random } from '../../core/random.ts';
import { getKeysData } from '../keys/data.ts';
import { getEtcdId, randomLease } from '../keys/leases-model.ts';
import { randomBounds, randomKeyName } from '../keys/model.ts';
import type { GeneratorContext } from '../model.ts';

const depthMax = 3;

export function randomEtcdOperation(random: Random, context: GeneratorContext): Operation {
  const fraction = random.next();
  if (fraction < 0.05) return { op: 'etcd.publish', member: 'n0', address: 'localhost:2379' };
  if (fraction < 0.1) return { op: 'etcd.compact', revision: randomRevision(random, context) };
  if (fraction < 0.16) return { op: 'etcd.revoke', id: randomLeaseId(random, context) };
  if (fraction < 0.3 && context.ttlMs > 0) {
    // An ID just above the counter collides with the numbers of later leases.
    const nextNumber = context.draft.token + 1 + random.below(3);
    const id = random.pick([0, nextNumber, nextNumber, -1, 2n ** 63n - 1n, 2n ** 63n - 2n]);
    const ttlMs = Math.ceil(context.ttlMs * random.between(1, 2));
    return {
      op: 'etcd.grant',
      id: random.chance(0.1) ? randomLeaseId(random, context) : toEtcdLeaseId(id),
      ttlMs,
    };
  }
  const steps: Step[] = [];
  addStep(random, context, steps, { branch: rootBranch, depth: 0 });
  return { op: 'etcd.txn', call: 0, steps };
}

/** Not part of `randomEtcdOperation`: the simulator's clients expect every revision to be a write. */
export function randomImport(random: Random, context: GeneratorContext): Operation {
  const revision = 1 + random.below(getKeysData(context.draft).revision + 20);
  const keys = Array.from({ length: random.below(4) }, () => {
    // Sometimes the revisions are out of order.
    const modRevision = 1 + random.below(revision + (random.chance(0.1) ? 5 : 0));
    return {
      key: randomKeyName(random),
      value: encodeUtf8(context.value),
      version: 1 + random.below(5),
      createRevision: 1 + random.below(modRevision + (random.chance(0.1) ? 5 : 0)),
      modRevision,
      lease: random.chance(0.3) ? randomLease(random, context) : 0,
    };
  });
  return { op: 'etcd.import', revision, keys };
}

/** Usually returns a recent revision, and sometimes a future one. */
const randomRevision = (random: Random, { draft }: GeneratorContext): number =>
  Math.max(0, getKeysData(draft).revision + 1 - random.below(10));

/** Usually returns the ID of a live lease, and sometimes the number that its alias hides. */
function randomLeaseId(random: Random, context: GeneratorContext): EtcdLeaseId {
  const lease = randomLease(random, context);
  return toEtcdLeaseId(random.chance(0.85) ? getEtcdId(context.draft, lease) : lease);
}

function addStep(
  random: Random,
  context: GeneratorContext,
  steps: Step[],
  { branch, depth }: { readonly branch: number; readonly depth: number },
): void {
  if (depth === depthMax || !random.chance(depth === 0 ? 0.6 : 0.3)) {
    steps.push(
      randomLeaf(random, { ...context, value: `${context.value}.${steps.length}` }, branch),
    );
    return;
  }
  const index = steps.length;
  const compare = Array.from({ length: random.below(3) }, () => randomComparison(random, context));
  steps.push({ kind: 'txn', branch, compare });
  for (const succeeded of [true, false]) {
    for (let remaining = random.below(4); remaining > 0; remaining -= 1) {
      addStep(random, context, steps, { branch: branchOf(index, succeeded), depth: depth + 1 });
    }
  }
}

function randomLeaf(random: Random, context: GeneratorContext, branch: number): Step {
  const fraction = random.next();
  const wantsPrevious = random.chance(0.5);
  if (fraction < 0.15) return { kind: 'delete', branch, ...randomBounds(random), wantsPrevious };
  if (fraction < 0.45) {
    const revision = random.chance(0.5) ? 0 : randomRevision(random, context);
    return { kind: 'range', branch, ...randomBounds(random), revision, isSorted: false };
  }
  const lease = random.chance(0.3) ? randomLeaseId(random, context) : noLeaseId;
  return {
    kind: 'put',
    branch,
    key: randomKeyName(random),
    value: random.chance(0.1) ? undefined : encodeUtf8(context.value),
    lease: random.chance(0.15) ? undefined : lease,
    wantsPrevious,
  };
}

function randomComparison(random: Random, context: GeneratorContext): Comparison {
  const common = { ...randomBounds(random), is: random.pick(['=', '!=', '<', '>'] as const) };
  return random.pick<Comparison>([
    { ...common, target: 'version', number: random.below(4) - 1 },
    { ...common, target: 'createRevision', number: randomRevision(random, context) },
    { ...common, target: 'modRevision', number: randomRevision(random, context) },
    { ...common, target: 'value', value: encodeUtf8(context.value) },
    { ...common, target: 'lease', id: randomLeaseId(random, context) },
  ]);
}
