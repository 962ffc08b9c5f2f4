import { isDeepStrictEqual } from 'node:util';
import type { LedgerLine } from './ledger.ts';
import {
  counterKeys,
  fatalShipAttempts,
  type Order,
  type OrderKind,
  type OrderResult,
} from './order.ts';

export type Evidence = {
  readonly orders: ReadonlyMap<string, Order>;
  readonly ledger: readonly LedgerLine[];
  /** The number of ledger lines at the time of the backup. */
  readonly backupLineCount: number;
  /** The results of the jobs that are `done`. */
  readonly results: ReadonlyMap<string, OrderResult>;
  readonly counters: ReadonlyMap<string, number>;
};

type StepLine = Extract<LedgerLine, { readonly step: string }>;

const undoSteps = ['unreserve', 'refund'];
const expectations: Readonly<Record<OrderKind, { outcome: string; steps: readonly string[] }>> = {
  shipped: { outcome: 'shipped', steps: ['ship', 'mail'] },
  unapproved: { outcome: 'not approved', steps: undoSteps },
  unshippable: { outcome: 'UnrecoverableError', steps: ['ship', ...undoSteps] },
  fatal: { outcome: 'JobEnded', steps: ['ship', ...undoSteps] },
};

const groupSteps = (lines: readonly LedgerLine[]): Map<string, StepLine[]> =>
  Map.groupBy(
    lines.filter(line => 'step' in line),
    ({ id, step }) => `${id} ${step}`,
  );

const listValues = (
  lines: readonly LedgerLine[],
  event: LedgerLine['event'],
): (string | null)[] => [
  ...new Set(lines.flatMap(line => (line.event === event && 'value' in line ? [line.value] : []))),
];

const sortNames = (names: readonly string[]): string[] =>
  names.toSorted((a, b) => a.localeCompare(b));

function* expectEqual(what: string, actual: unknown, expected: unknown): Generator<string> {
  if (isDeepStrictEqual(actual, expected)) return;
  yield `${what}: ${JSON.stringify(actual)}, expected ${JSON.stringify(expected)}`;
}

/** Yields a description of each violated guarantee. */
export function* findProblems({ orders, ledger, results, counters }: Evidence): Generator<string> {
  const linesByOrder = Map.groupBy(ledger, ({ id }) => id);
  for (const [id, order] of orders)
    yield* checkOrder(id, order, linesByOrder.get(id) ?? [], results.get(id));
  for (const [name, lines] of groupSteps(ledger)) yield* checkStep(name, lines);

  const entries = ledger.filter(line => line.event === 'entered');
  for (const [key, lines] of Map.groupBy(entries, ({ idempotencyKey }) => idempotencyKey))
    yield* expectEqual(`steps with the idempotency key ${key}`, groupSteps(lines).size, 1);

  const all = [...orders.values()];
  const undone = all.filter(({ kind }) => kind !== 'shipped');
  const sum = (list: readonly Order[]): number =>
    list.reduce((total, { quantity }) => total + quantity, 0);
  yield* expectEqual('reserved', counters.get(counterKeys.reserve), sum(all));
  yield* expectEqual('released', counters.get(counterKeys.unreserve), sum(undone));
}

function* checkOrder(
  id: string,
  { kind }: Order,
  lines: readonly LedgerLine[],
  result: OrderResult | undefined,
): Generator<string> {
  if (result === undefined) return yield `${id} is not done`;
  const { outcome, steps } = expectations[kind];
  yield* expectEqual(`${id}: outcome`, result.outcome, outcome);

  const [approval = null] = listValues(lines, 'acknowledged');
  yield* expectEqual(`${id}: approvals received`, listValues(lines, 'received'), [approval]);
  yield* expectEqual(`${id}: approval in the result`, result.approval, approval);

  const stepLines = groupSteps(lines);
  const receipts = listValues(stepLines.get(`${id} charge`) ?? [], 'resolved');
  yield* expectEqual(`${id}: receipt in the result`, [result.receipt], receipts);
  const names = ['charge', 'reserve', ...(result.handlerVersion === 2 ? ['screen'] : []), ...steps];
  const expectedSteps = names.map(name => `${id} ${name}`);
  yield* expectEqual(`${id}: steps`, sortNames([...stepLines.keys()]), sortNames(expectedSteps));

  const shipCount = listValues(stepLines.get(`${id} ship`) ?? [], 'entered').length;
  if (kind === 'fatal' && shipCount > fatalShipAttempts)
    yield `${id}: ship began ${shipCount} times, but has ${fatalShipAttempts} attempts`;
}

function* checkStep(name: string, lines: readonly StepLine[]): Generator<string> {
  const entries = lines.filter(line => line.event === 'entered');
  const outcomes = lines.filter(({ event }) => event !== 'entered');
  const [first] = outcomes;
  if (first === undefined) return yield `${name} has no outcome`;
  if (lines.slice(lines.indexOf(first)).some(({ event }) => event === 'entered'))
    yield `${name} began again after a run saw its outcome`;
  if (outcomes.some(({ value }) => value !== first.value))
    yield `${name} had different outcomes in different runs`;
  if (first.event === 'resolved' && !entries.some(({ value }) => value === first.value))
    yield `${name} resolved with a value that its function never returned`;
  if (new Set(entries.map(({ idempotencyKey }) => idempotencyKey)).size > 1)
    yield `${name} had different idempotency keys in different attempts`;
}

/** Counts the situations that the faults are meant to cause. A run must have each of them. */
export function countCoverage({ ledger, backupLineCount, results }: Evidence): [string, number][] {
  const countOrders = (lines: readonly LedgerLine[]): number =>
    new Set(lines.map(({ id }) => id)).size;
  const beforeBackup = ledger.slice(0, backupLineCount);
  const received = new Set(beforeBackup.filter(l => l.event === 'received').map(({ id }) => id));
  const unread = beforeBackup.filter(
    ({ event, id }) => event === 'acknowledged' && !received.has(id),
  );
  const edited = ledger.filter(
    line =>
      line.event === 'waiting' &&
      line.handlerVersion === 1 &&
      results.get(line.id)?.handlerVersion === 2,
  );
  const steps = [...groupSteps(ledger).values()];
  return [
    [
      'steps that began more than once',
      steps.filter(l => listValues(l, 'entered').length > 1).length,
    ],
    ['orders that waited before the edit and ended after it', countOrders(edited)],
    ['approvals sent before the backup and received after it', countOrders(unread)],
  ];
}
