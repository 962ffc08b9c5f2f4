import { assert } from '../../../common/assert.ts';
import { ByteReader, MalformedBytes } from '../../../common/codec/byte-reader.ts';
import { ByteWriter } from '../../../common/codec/byte-writer.ts';
import { count, fields, optional, UnknownVariant } from '../../../common/codec/codecs.ts';
import { withoutInvitations } from '../../auth/machine.ts';
import { getAuthState } from '../../auth/state.ts';
import { idempotencySection } from '../../contract/idempotency-section.ts';
import {
  type DerivedRule,
  persisted,
  persistedUnlessZero,
  type SnapshotRule,
} from '../../contract/machine.ts';
import { keys } from '../../kv/machine.ts';
import {
  type CallFloors,
  callFloorsSection,
  callsSection,
  listCallFloors,
  restoreCallFloors,
} from '../apply/call-sections.ts';
import type { LogClock } from '../apply/log-clock.ts';
import { countLegacyKeys, isLegacyRecord, LegacyStateBuilder } from '../legacy/old-records.ts';
import { machines } from '../registry.ts';
import {
  createReplicatedState,
  type ReplicatedState,
  type StateLimits,
  stateLimits,
} from '../replicated-state.ts';
import { sharesSection } from '../retries/idempotency-shares.ts';
import {
  listSessionOwners,
  restoreSessionOwners,
  type SessionOwners,
  sessionOwnersSection,
  sessionsSection,
} from '../retries/sessions.ts';

/*
 * Serializes the replicated state as binary records for snapshots and backups. The state is divided
 * into sections, one per property of a state machine or of the runtime. A section is a list of
 * encoded items (rows), such as keys or jobs, and each record holds a batch of rows from one
 * section.
 */

/** The machine code reserved for the runtime's own sections. */
const runtimeMachineCode = 0;
const nameMaxBytes = 64;
/**
 * Limits on the number of items and on the bytes in one snapshot record. An item is never split
 * across records.
 */
const recordMaxRows = 1000;
const recordMaxBytes = 64 * 1024;

type SectionRule = SnapshotRule<unknown> | DerivedRule<object, unknown>;
type Sections = readonly (readonly [name: string, rule: SectionRule])[];

const head = fields({
  appliedIndex: count(),
  level: count(),
  nowMs: count(),
  term: count(),
  wallMs: count(),
  token: count(),
  idempotencyMaxBytes: count(),
  /** Log time of the newest idempotency record that was evicted for lack of space. */
  forgottenAtMs: optional(count()),
});
type StateHeader = ReturnType<typeof head.read>;

/**
 * The snapshot's header section. It is the only required section; any other missing section is
 * treated as empty.
 */
const headerSection = persisted({
  row: head,
  capture: (value: StateHeader) => [value],
  restore: rows => {
    const [onlyRow] = rows;
    if (onlyRow === undefined || rows.length > 1)
      throw new MalformedBytes('the snapshot must contain exactly one state header');
    return onlyRow;
  },
});

/**
 * Stores the memory quota in snapshots. The section is empty until a quota is set, so servers below
 * feature level 4 can read the snapshot.
 */
const quotaSection = persisted({
  row: count({ min: 1 }),
  capture: (quotaBytes: number | undefined) => (quotaBytes === undefined ? [] : [quotaBytes]),
  restore: rows => rows.at(-1),
});

const runtimeSections = ({ sessions, calls }: StateLimits): Sections => [
  ['head', headerSection as SnapshotRule<unknown>],
  ['sessions', sessionsSection(sessions) as SnapshotRule<unknown>],
  ['uses', idempotencySection as SnapshotRule<unknown>],
  ['quota', quotaSection as SnapshotRule<unknown>],
  ['sessionOwners', sessionOwnersSection as SnapshotRule<unknown>],
  ['shares', sharesSection as SnapshotRule<unknown>],
  ['calls', callsSection(calls) as SnapshotRule<unknown>],
  ['callFloors', callFloorsSection as SnapshotRule<unknown>],
  ['sessionBase', persistedUnlessZero as SnapshotRule<unknown>],
];

function runtimeValues(state: ReplicatedState): Readonly<Record<string, unknown>> {
  const { appliedIndex, level, clock, token, sessions, idempotency } = state;
  const { maxBytes: idempotencyMaxBytes, lastEvictedAtMs, table: idempotencyTable } = idempotency;
  const header = {
    appliedIndex,
    level,
    ...clock,
    token,
    idempotencyMaxBytes,
    forgottenAtMs: lastEvictedAtMs,
  };
  const sessionOwners = listSessionOwners(sessions);
  return {
    head: header,
    sessions,
    uses: idempotencyTable,
    quota: state.quotaBytes,
    sessionOwners,
    shares: idempotency.shares,
    calls: state.calls,
    callFloors: listCallFloors(state.calls),
    sessionBase: state.sessionBase,
  };
}

const machineSections = machines.map(({ code, slot, since, parts: sections }) => ({
  code,
  slot,
  since,
  parts: Object.entries(sections) as unknown as Sections,
}));

const isPersisted = (rule: SectionRule): rule is SnapshotRule<unknown> => 'row' in rule;

/** The rows of one persisted section at one instant. */
export type CapturedSection = {
  readonly code: number;
  /** The name of the machine with that code, or `runtime`. */
  readonly machine: string;
  readonly name: string;
  readonly rule: SnapshotRule<unknown>;
  readonly rows: Iterable<unknown>;
};

/**
 * Returns the current state as snapshot records. They are encoded lazily, but later changes to the
 * state do not affect them.
 */
export function captureState(state: ReplicatedState): Iterable<Uint8Array> {
  assert(!state.isMidEntry, 'a half-applied entry must not be captured');
  const capturedSections = captureSections(state);
  return (function* records(): Generator<Uint8Array> {
    for (const section of capturedSections) yield* encodeSection(section);
  })();
}

/** Like `captureState`, but the records restore only one machine, without its `omitted` sections. */
export function captureOneMachine(
  state: ReplicatedState,
  machine: string,
  omitted: readonly string[],
): Iterable<Uint8Array> {
  assert(!state.isMidEntry, 'a half-applied entry must not be captured');
  const sections = captureSections(state).filter(
    section =>
      section.rule === headerSection ||
      (section.machine === machine && !omitted.includes(section.name)),
  );
  return (function* records(): Generator<Uint8Array> {
    for (const section of sections) yield* encodeSection(section);
  })();
}

/** Captures every persisted section. Snapshots and state hashes are both made of these. */
export function captureSections(state: ReplicatedState): readonly CapturedSection[] {
  assert(state.legacy === undefined, 'a legacy state cannot be captured in a snapshot');
  const capturedSections: CapturedSection[] = [];
  const captureMachine = (
    code: number,
    machine: string,
    sections: Sections,
    values: Readonly<Record<string, unknown>>,
  ): void => {
    for (const [name, rule] of sections) {
      if (isPersisted(rule))
        capturedSections.push({ code, machine, name, rule, rows: rule.capture(values[name]) });
    }
  };
  captureMachine(
    runtimeMachineCode,
    'runtime',
    runtimeSections(state.limits),
    runtimeValues(state),
  );
  for (const { code, slot, since, parts: sections } of machineSections) {
    // Omit machines above the cluster's feature level, so that older members can read the snapshot.
    if (since > state.level) continue;
    captureMachine(
      code,
      slot.name,
      sections,
      state.states[slot.name] as Readonly<Record<string, unknown>>,
    );
  }
  return capturedSections;
}

/**
 * Returns the current state as backup records. Unlike a snapshot, a backup omits the invitations
 * for new servers.
 */
export function captureBackup(state: ReplicatedState): Iterable<Uint8Array> {
  const auth = withoutInvitations(getAuthState(state.states));
  return captureState({ ...state, states: { ...state.states, auth } });
}

function* encodeSection({ code, name, rule, rows }: CapturedSection): Generator<Uint8Array> {
  const writer = new ByteWriter();
  let rowCount = 0;
  const finishRecord = (): Uint8Array => {
    const header = new ByteWriter();
    header.count(code);
    header.utf8(name);
    header.count(rowCount);
    rowCount = 0;
    return writer.takeWithPrefix(header.finish());
  };
  for (const row of rows) {
    rule.row.write(writer, row);
    rowCount += 1;
    if (rowCount >= recordMaxRows || writer.length >= recordMaxBytes) yield finishRecord();
  }
  if (rowCount > 0) yield finishRecord();
}

/** Counts the keys in a snapshot record from its header, without decoding the rows. */
export function countKeysInRecord(record: Uint8Array): number {
  if (isLegacyRecord(record)) return countLegacyKeys(record);
  const reader = new ByteReader(record);
  const isKeysSection = reader.count() === keys.code && reader.utf8(nameMaxBytes) === 'keys';
  return isKeysSection ? reader.count() : 0;
}

/** Rebuilds the replicated state from snapshot records. */
export class StateBuilder {
  readonly #limits: StateLimits;
  readonly #rowsBySection = new Map<string, unknown[]>();
  /** The values so far of the sections that are restored one record at a time. */
  readonly #partialValues = new Map<string, unknown>();
  #legacyBuilder: LegacyStateBuilder | undefined;

  constructor(limits: StateLimits = stateLimits) {
    this.#limits = limits;
  }

  /** Throws `MalformedBytes`, or its subclass `UnknownKind` for a record from a newer version. */
  add(record: Uint8Array): void {
    if (isLegacyRecord(record)) {
      this.#legacyBuilder ??= new LegacyStateBuilder();
      this.#legacyBuilder.add(record);
      return;
    }
    const reader = new ByteReader(record);
    const code = reader.count();
    const name = reader.utf8(nameMaxBytes);
    const rule = this.#getSections(code).find(([sectionName]) => sectionName === name)?.[1];
    if (rule === undefined || !isPersisted(rule)) {
      throw new UnknownVariant(`unknown snapshot section "${name}" of state machine ${code}`);
    }
    const rows = this.#getRows(code, name);
    for (let remainingRows = reader.count(); remainingRows > 0; remainingRows -= 1)
      rows.push(rule.row.read(reader));
    reader.end();
    if (rule.extend === undefined) return;
    const value = this.#partialValues.get(`${code} ${name}`) ?? rule.restore([]);
    this.#partialValues.set(`${code} ${name}`, rule.extend(value, rows.splice(0)));
  }

  /** The snapshot's feature level. Available once the first record has been added. */
  get level(): number {
    return this.#header?.level ?? 0;
  }

  /** The state's clock. Available once the first record has been added. */
  get clock(): LogClock {
    const { nowMs = 0, term = 0, wallMs = 0 } = this.#header ?? {};
    return { nowMs, term, wallMs };
  }

  get #header(): StateHeader | undefined {
    return this.#getRows(runtimeMachineCode, 'head')[0] as StateHeader | undefined;
  }

  /** Returns the state after all records have been added. May throw `MalformedBytes`. */
  finish(): ReplicatedState {
    if (this.#legacyBuilder !== undefined) {
      const { state: legacy, appliedIndex } = this.#legacyBuilder.finish();
      return { ...createReplicatedState(this.#limits), appliedIndex, level: 0, legacy };
    }
    const {
      head: header,
      sessions,
      uses: idempotencyTable,
      quota,
      sessionOwners,
      shares,
      calls,
      callFloors,
      sessionBase,
    } = this.#restoreMachine(runtimeMachineCode) as {
      /** The state header. */
      readonly head: StateHeader;
      readonly sessionOwners: SessionOwners;
      readonly quota: number | undefined;
      readonly shares: ReplicatedState['idempotency']['shares'];
      readonly calls: ReplicatedState['calls'];
      readonly callFloors: CallFloors;
      readonly sessionBase: number;
      readonly sessions: ReplicatedState['sessions'];
      /** The idempotency table. */
      readonly uses: ReplicatedState['idempotency']['table'];
    };
    restoreSessionOwners(sessions, sessionOwners);
    restoreCallFloors(calls, callFloors);
    const emptyState = createReplicatedState(this.#limits);
    const { appliedIndex, level, nowMs, term, wallMs, token } = header;
    const { idempotencyMaxBytes: maxBytes, forgottenAtMs: lastEvictedAtMs } = header;
    const clock: LogClock = { nowMs, term, wallMs };
    return {
      ...emptyState,
      appliedIndex,
      level,
      clock,
      token,
      sessions,
      calls,
      sessionBase,
      quotaBytes: quota,
      idempotency: {
        ...emptyState.idempotency,
        maxBytes,
        lastEvictedAtMs,
        table: idempotencyTable,
        shares,
      },
      states: Object.fromEntries(
        machineSections.map(({ code, slot }) => [slot.name, this.#restoreMachine(code)]),
      ),
    };
  }

  #getSections(code: number): Sections {
    if (code === runtimeMachineCode) return runtimeSections(this.#limits);
    return machineSections.find(machine => machine.code === code)?.parts ?? [];
  }

  #getRows(code: number, name: string): unknown[] {
    const key = `${code} ${name}`;
    const rows = this.#rowsBySection.get(key) ?? [];
    this.#rowsBySection.set(key, rows);
    return rows;
  }

  /** Restores a machine's persisted properties, then derives the others in declaration order. */
  #restoreMachine(code: number): object {
    const values: Record<string, unknown> = {};
    for (const [name, rule] of this.#getSections(code)) {
      if (!isPersisted(rule)) continue;
      values[name] =
        this.#partialValues.get(`${code} ${name}`) ?? rule.restore(this.#getRows(code, name));
      this.#rowsBySection.delete(`${code} ${name}`);
    }
    for (const [name, rule] of this.#getSections(code)) {
      if (!isPersisted(rule)) values[name] = rule.derive(values);
    }
    return values;
  }
}
