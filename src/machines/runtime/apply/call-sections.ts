import { byteString, count, fields, optional, text } from '../../../common/codec/codecs.ts';
import { persisted, type SnapshotRule } from '../../contract/machine.ts';
import {
  addCallRecord,
  type CallFloor,
  type CallLimits,
  type CallRecord,
  type CallRecords,
  createCallRecords,
  openCallAccount,
} from '../retries/call-records.ts';
import { callerCodec } from '../retries/idempotency-shares.ts';

/* The snapshot sections of the records of SDK writes. Both are empty below feature level 9. */

type CallRow = { readonly owner: string; readonly record: CallRecord };
/** The floor of an account or, without an owner, of the whole table. */
type FloorRow = { readonly owner: string | undefined; readonly floor: CallFloor };

export const callsSection = (limits: CallLimits): SnapshotRule<CallRecords> =>
  persisted({
    row: fields({
      owner: callerCodec,
      record: fields({
        slot: text({ max: 36 }),
        sequence: count(),
        stampMs: count(),
        requestHash: count(),
        term: count(),
        index: count(),
        atMs: count(),
        result: optional(byteString()),
      }),
    }),
    capture: ({ accounts }): Iterable<CallRow> => {
      const copies = [...accounts].map(([owner, { records }]) => ({
        owner,
        records: [...records.values()],
      }));
      return (function* rows(): Generator<CallRow> {
        for (const { owner, records } of copies)
          for (const record of records) yield { owner, record };
      })();
    },
    restore: rows => {
      const calls = createCallRecords(limits);
      for (const { owner, record } of rows) addCallRecord(calls, owner, record);
      return calls;
    },
  });

export type CallFloors = readonly FloorRow[];

export const callFloorsSection: SnapshotRule<CallFloors> = persisted({
  row: fields({
    owner: optional(callerCodec),
    floor: fields({ stampMs: count(), atMs: count() }),
  }),
  capture: floors => floors,
  restore: rows => rows,
});

export const listCallFloors = (calls: CallRecords): CallFloors =>
  [[undefined, calls] as const, ...calls.accounts].flatMap(([owner, { floor }]) =>
    floor === undefined ? [] : { owner, floor },
  );

export function restoreCallFloors(calls: CallRecords, floors: CallFloors): void {
  for (const { owner, floor } of floors)
    (owner === undefined ? calls : openCallAccount(calls, owner)).floor = floor;
}
