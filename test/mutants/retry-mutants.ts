import { inFile, type Mutant, machineMutant, withFocus } from './mutant.ts';

const records = 'machines/runtime/retries/call-records.ts';
const deduplication = 'machines/runtime/retries/deduplication.ts';
const room = 'machines/runtime/retries/idempotency-room.ts';
const runtime = 'machines/runtime/replicated-state.ts';
const slots = 'sdk/session/call-slots.ts';
const sdkMutant = withFocus('gateway');

/** Bugs in the records of SDK writes, and in the shares of the idempotency and session tables. */
export const retryMutants: readonly Mutant[] = [
  machineMutant(
    'retries: a late copy of a finished write runs again',
    inFile(deduplication, 'record.sequence < call.sequence', 'record.sequence !== call.sequence'),
  ),
  machineMutant(
    'retries: a write whose slot was forgotten runs again',
    inFile(records, 'if (stampMs <= floorMs) return false;', ''),
  ),
  machineMutant(
    'retries: the floor misses the earlier stamps of a slot',
    inFile(records, 'Math.max(record.stampMs, previous?.stampMs ?? 0)', 'record.stampMs'),
  ),
  machineMutant(
    'retries: the floor of a removed account is lost',
    inFile(records, 'calls.floor = raiseFloor(calls.floor, account.floor);', ''),
  ),
  machineMutant(
    'retries: a snapshot omits the floors',
    inFile(
      'machines/runtime/apply/call-sections.ts',
      'capture: floors => floors',
      'capture: () => []',
    ),
  ),
  machineMutant(
    'retries: a write from before the feature level was raised runs again once its key expires',
    inFile(records, 'if (stampMs < wallMs - calls.limits.idleMaxMs) return false;', ''),
  ),
  machineMutant(
    'retries: a write whose result was dropped runs again',
    inFile(deduplication, 'noRecord : refuse(0)', 'noRecord : plan'),
  ),
  machineMutant(
    'retries: slots are used below their feature level',
    inFile(
      deduplication,
      'state.level < featureLevels.sharedRetryRecords ? undefined',
      'state.level < 0 ? undefined',
    ),
  ),
  machineMutant(
    'retries: all users share their slots',
    inFile(deduplication, "requestHash, caller: owner ?? ''", "requestHash, caller: ''"),
  ),
  machineMutant(
    'retries: the caller with the fewest records loses them first',
    inFile(records, 'b[1].bytes > a[1].bytes', 'b[1].bytes < a[1].bytes'),
  ),
  machineMutant(
    'retries: one caller may fill the idempotency table',
    inFile(room, 'ownBytes <= factor * (maxBytes - totalBytes)', 'ownBytes * factor >= 0'),
  ),
  machineMutant(
    'retries: a full idempotency table refuses deletions',
    inFile(room, 'reserveFactor = 1.25', 'reserveFactor = 1'),
  ),
  machineMutant(
    'retries: a full idempotency table refuses job reports',
    inFile(
      deduplication,
      'level >= featureLevels.sharedRetryRecords && isJobReport',
      'level < 0 && isJobReport',
    ),
  ),
  machineMutant(
    "retries: one owner's sessions evict those of others",
    inFile(
      runtime,
      'state.level >= featureLevels.sharedRetryRecords) makeRoom',
      'state.level < 0) makeRoom',
    ),
  ),
  sdkMutant(
    'retries: the SDK reuses a slot without a new sequence number',
    inFile(slots, 'slot.sequence += 1;', ''),
  ),
  sdkMutant(
    'retries: the SDK restamps a write that may have run',
    inFile(slots, 'call.isInDoubt || elapsedMs', 'elapsedMs'),
  ),
  sdkMutant(
    'retries: the SDK restamps a write whose result was dropped',
    inFile(slots, 'elapsedMs >= expiry.windowMs', 'elapsedMs < 0'),
  ),
];
