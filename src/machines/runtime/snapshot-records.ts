import { assert } from '../../common/assert.ts';
import { ByteReader, MalformedBytes } from '../../common/codec/byte-reader.ts';
import { ByteWriter } from '../../common/codec/byte-writer.ts';
import { count, fields, optional, UnknownKind } from '../../common/codec/codecs.ts';
import { type DerivedRule, kept, type PartRule } from '../contract/machine.ts';
import { keys } from '../kv/machine.ts';
import { usesPart } from './idempotency-keys.ts';
import { isOldRecord, keysInOldRecord, OldStateBuilder } from './legacy/old-records.ts';
import type { LogClock } from './log-clock.ts';
import { machines } from './registry.ts';
import {
  createReplicatedState,
  type ReplicatedState,
  type StateLimits,
  stateLimits,
} from './replicated-state.ts';
import { sessionsPart } from './sessions.ts';

/*
 * Serializes the replicated state as binary records for snapshots and backups. Each record holds
 * rows of one section: a state property of a machine, or of the runtime itself.
 */

/** The machine code reserved for the runtime's own sections. */
const frameCode = 0;
const nameMaxBytes = 64;
/** A record ends once it reaches either limit. A row is never split. */
const recordMaxRows = 1000;
const recordMaxBytes = 64 * 1024;

type Rule = PartRule<unknown> | DerivedRule<object, unknown>;
type Parts = readonly (readonly [name: string, rule: Rule])[];

const head = fields({
  appliedIndex: count(),
  level: count(),
  nowMs: count(),
  term: count(),
  wallMs: count(),
  token: count(),
  idempotencyMaxBytes: count(),
  forgottenAtMs: optional(count()),
});
type Head = ReturnType<typeof head.read>;

/** The only required section. Any other missing section is treated as empty. */
const headPart = kept({
  row: head,
  capture: (value: Head) => [value],
  restore: rows => {
    const [only] = rows;
    if (only === undefined || rows.length > 1)
      throw new MalformedBytes('the snapshot must contain exactly one state header');
    return only;
  },
});

/** Empty until a quota is set, so members below feature level 4 can read the snapshot. */
const quotaPart = kept({
  row: count({ min: 1 }),
  capture: (quotaBytes: number | undefined) => (quotaBytes === undefined ? [] : [quotaBytes]),
  restore: rows => rows.at(-1),
});

const frameParts = ({ sessions }: StateLimits): Parts => [
  ['head', headPart as PartRule<unknown>],
  ['sessions', sessionsPart(sessions) as PartRule<unknown>],
  ['uses', usesPart as PartRule<unknown>],
  ['quota', quotaPart as PartRule<unknown>],
];

function frameValues(state: ReplicatedState): Readonly<Record<string, unknown>> {
  const { appliedIndex, level, clock, token, sessions, idempotency } = state;
  const { maxBytes: idempotencyMaxBytes, forgottenAtMs, uses } = idempotency;
  const own = { appliedIndex, level, ...clock, token, idempotencyMaxBytes, forgottenAtMs };
  return { head: own, sessions, uses, quota: state.quotaBytes };
}

const machineParts = machines.map(({ code, slot, since, parts }) => ({
  code,
  slot,
  since,
  parts: Object.entries(parts) as unknown as Parts,
}));

const isKept = (rule: Rule): rule is PartRule<unknown> => 'row' in rule;

/** Captures the current state. The records are encoded lazily and ignore later changes. */
export function captureState(state: ReplicatedState): Iterable<Uint8Array> {
  assert(state.old === undefined, 'a legacy state cannot be captured in a snapshot');
  const held: { code: number; name: string; rule: PartRule<unknown>; rows: Iterable<unknown> }[] =
    [];
  const hold = (code: number, parts: Parts, values: Readonly<Record<string, unknown>>): void => {
    for (const [name, rule] of parts) {
      if (isKept(rule)) held.push({ code, name, rule, rows: rule.capture(values[name]) });
    }
  };
  hold(frameCode, frameParts(state.limits), frameValues(state));
  for (const { code, slot, since, parts } of machineParts) {
    // Omit machines above the cluster's feature level, so that older members can read the snapshot.
    if (since > state.level) continue;
    hold(code, parts, state.states[slot.name] as Readonly<Record<string, unknown>>);
  }
  return (function* records(): Generator<Uint8Array> {
    for (const part of held) yield* recordsOf(part);
  })();
}

function* recordsOf({
  code,
  name,
  rule,
  rows,
}: {
  readonly code: number;
  readonly name: string;
  readonly rule: PartRule<unknown>;
  readonly rows: Iterable<unknown>;
}): Generator<Uint8Array> {
  const writer = new ByteWriter();
  let rowCount = 0;
  const finished = (): Uint8Array => {
    const front = new ByteWriter();
    front.count(code);
    front.utf8(name);
    front.count(rowCount);
    rowCount = 0;
    return writer.takeBehind(front.finish());
  };
  for (const row of rows) {
    rule.row.write(writer, row);
    rowCount += 1;
    if (rowCount >= recordMaxRows || writer.length >= recordMaxBytes) yield finished();
  }
  if (rowCount > 0) yield finished();
}

/** Counts the keys in a snapshot record from its header, without decoding the rows. */
export function keysIn(record: Uint8Array): number {
  if (isOldRecord(record)) return keysInOldRecord(record);
  const reader = new ByteReader(record);
  const isOfKeys = reader.count() === keys.code && reader.utf8(nameMaxBytes) === 'keys';
  return isOfKeys ? reader.count() : 0;
}

/** Rebuilds the replicated state from snapshot records. */
export class StateBuilder {
  readonly #limits: StateLimits;
  readonly #rows = new Map<string, unknown[]>();
  #old: OldStateBuilder | undefined;

  constructor(limits: StateLimits = stateLimits) {
    this.#limits = limits;
  }

  /** Throws `MalformedBytes`, or its subclass `UnknownKind` for a record from a newer version. */
  add(record: Uint8Array): void {
    if (isOldRecord(record)) {
      this.#old ??= new OldStateBuilder();
      this.#old.add(record);
      return;
    }
    const reader = new ByteReader(record);
    const code = reader.count();
    const name = reader.utf8(nameMaxBytes);
    const rule = this.#partsOf(code).find(([known]) => known === name)?.[1];
    if (rule === undefined || !isKept(rule)) {
      throw new UnknownKind(`unknown snapshot section "${name}" of state machine ${code}`);
    }
    const rows = this.#rowsOf(code, name);
    for (let left = reader.count(); left > 0; left -= 1) rows.push(rule.row.read(reader));
    reader.end();
  }

  /** The snapshot's feature level. Available once the first record has been added. */
  get level(): number {
    const [head] = this.#rowsOf(frameCode, 'head') as readonly Head[];
    return head?.level ?? 0;
  }

  /** Returns the state after all records have been added. May throw `MalformedBytes`. */
  finish(): ReplicatedState {
    if (this.#old !== undefined) {
      const { state: old, appliedIndex } = this.#old.finish();
      return { ...createReplicatedState(this.#limits), appliedIndex, level: 0, old };
    }
    const {
      head: own,
      sessions,
      uses,
      quota,
    } = this.#restored(frameCode) as {
      readonly head: Head;
      readonly quota: number | undefined;
      readonly sessions: ReplicatedState['sessions'];
      readonly uses: ReplicatedState['idempotency']['uses'];
    };
    const empty = createReplicatedState(this.#limits);
    const { appliedIndex, level, nowMs, term, wallMs, token } = own;
    const { idempotencyMaxBytes: maxBytes, forgottenAtMs } = own;
    const clock: LogClock = { nowMs, term, wallMs };
    return {
      ...empty,
      ...{ appliedIndex, level, clock, token, sessions },
      quotaBytes: quota,
      idempotency: { ...empty.idempotency, maxBytes, forgottenAtMs, uses },
      states: Object.fromEntries(
        machineParts.map(({ code, slot }) => [slot.name, this.#restored(code)]),
      ),
    };
  }

  #partsOf(code: number): Parts {
    if (code === frameCode) return frameParts(this.#limits);
    return machineParts.find(machine => machine.code === code)?.parts ?? [];
  }

  #rowsOf(code: number, name: string): unknown[] {
    const key = `${code} ${name}`;
    const rows = this.#rows.get(key) ?? [];
    this.#rows.set(key, rows);
    return rows;
  }

  /** Restores a machine's persisted properties, then derives the others in declaration order. */
  #restored(code: number): object {
    const values: Record<string, unknown> = {};
    for (const [name, rule] of this.#partsOf(code)) {
      if (!isKept(rule)) continue;
      values[name] = rule.restore(this.#rowsOf(code, name));
      this.#rows.delete(`${code} ${name}`);
    }
    for (const [name, rule] of this.#partsOf(code)) {
      if (!isKept(rule)) values[name] = rule.derive(values);
    }
    return values;
  }
}
