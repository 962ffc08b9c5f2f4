import { PersistentMap } from '../../common/collections/persistent-map.ts';
import { Aborted, getState, type Slot, type States } from '../contract/draft.ts';
import type { MachineState } from './run.ts';

/** The hash of a machine's state at a log index. Replicas compare it to detect divergence. */
export type Checkpoint = {
  readonly index: number;
  readonly revision: number;
  readonly hash: number;
};

/** The replicated record of one custom state machine. */
export type MachineRecord = {
  readonly name: string;
  /** The version whose code runs the commands. */
  readonly version: number;
  /** The number of commands that have succeeded. */
  readonly revision: number;
  /** Identifies the state, for the effects that were computed on it. 0 below feature level 10. */
  readonly stamp: number;
  /** Undefined once the machine is removed. The record then keeps that version from restarting. */
  readonly state: MachineState | undefined;
  readonly checkpoint: Checkpoint;
};
export type ActiveMachine = MachineRecord & { readonly state: MachineState };

export type CustomState = {
  readonly records: PersistentMap<MachineRecord>;
  /** The active machines' versions. The array is replaced only when one of them changes. */
  readonly versions: readonly MachineVersion[];
  /** Estimated memory of all records. */
  readonly bytes: number;
  /** The leading parts of a migration's patch that is too large for one log entry. */
  readonly staged: readonly string[];
};

export type MachineVersion = { readonly name: string; readonly version: number };

export const customSlot: Slot<CustomState, 'custom'> = {
  name: 'custom',
  create: () => ({ records: PersistentMap.empty(), versions: [], bytes: 0, staged: [] }),
};

export const customState = (states: States): CustomState => getState(states, customSlot);

export const isActive = (record: MachineRecord | undefined): record is ActiveMachine =>
  record?.state !== undefined;

export const listRecords = ({ records }: Pick<CustomState, 'records'>): MachineRecord[] =>
  Array.from(records.entries(), ([, record]) => record);

export const listActiveVersions = (state: Pick<CustomState, 'records'>): MachineVersion[] =>
  listRecords(state)
    .filter(isActive)
    .map(({ name, version }) => ({ name, version }));

const recordBytes = 300;
export const weighRecord = (record: MachineRecord | undefined): number =>
  record === undefined ? 0 : recordBytes + (record.state?.bytes ?? 0);

export function withRecord(state: CustomState, record: MachineRecord): CustomState {
  const before = state.records.get(record.name);
  const records = state.records.with(record.name, record);
  const isSameVersion = before?.version === record.version && isActive(record);
  return {
    staged: state.staged,
    records,
    versions: isSameVersion ? state.versions : listActiveVersions({ records }),
    bytes: state.bytes + weighRecord(record) - weighRecord(before),
  };
}

/** Throws `Aborted` unless the machine is active in `minVersion` or a later version. */
export function requireActive(
  { records }: CustomState,
  name: string,
  minVersion: number | undefined,
): ActiveMachine {
  const record = records.get(name);
  if (isActive(record) && record.version >= (minVersion ?? 0)) return record;
  throw new Aborted(describeInactive(name, record && { ...record, isActive: isActive(record) }));
}

export function describeInactive(
  name: string,
  record: { readonly version: number; readonly isActive: boolean } | undefined,
): string {
  if (record === undefined) return `machineNotFound no server has the state machine "${name}"`;
  return record.isActive
    ? `machineNotFound the state machine "${name}" has version ${record.version}, and no server ` +
        'has the requested version'
    : `machineNotFound the state machine "${name}" was removed; to start it again, deploy a ` +
        `version above ${record.version}`;
}
