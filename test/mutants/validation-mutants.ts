import { inFile, type Mutant, withFocus } from './mutant.ts';

const transaction = 'server/validation/transaction.ts';
const jobs = 'server/validation/jobs.ts';
const checks = 'server/rpc/writes/validate-commands.ts';

const mutant = (name: string, file: string, from: string, to: string): Mutant =>
  withFocus('gateway')(`validation: ${name}`, inFile(file, from, to));

export const validationMutants: readonly Mutant[] = [
  mutant('the failure branch is skipped', transaction, "['success', 'failure']", "['success']"),
  mutant('a batch may be an object', transaction, '!jsonScan.isArray', 'false'),
  mutant('a batch may hold scalars', transaction, 'jsonScan.firstNonObject !== undefined', 'false'),
  mutant('the count is trusted', transaction, 'jsonScan.elementCount === count', 'true'),
  mutant('any content type is admitted', transaction, 'isContentType(type)', 'true'),
  mutant(
    'clients may fire schedules',
    'machines/schedules/machine.ts',
    "proposedBy: 'leader'",
    "proposedBy: 'client'",
  ),
  mutant(
    'deployments are trusted',
    'server/validation/feature-handlers.ts',
    '...serviceValidators,',
    '',
  ),
  mutant('payloads are trusted', jobs, 'job.payload', 'undefined'),
  mutant('results are trusted', jobs, 'request.result', 'undefined'),
  mutant('cron patterns are trusted', jobs, 'validateTiming(schedule.timing)', 'undefined'),
  mutant('one bad transaction fails its message', checks, 'invalidIndexes.push(index);', ''),
  mutant('a decode error blames another caller', checks, 'itemsBefore + index', 'index'),
  mutant(
    'an encoding error escapes into the apply loop',
    'server/rpc/writes/ack-entries.ts',
    'encodeResultOrEmpty(context, result)',
    'encodeResult(result)',
  ),
  mutant(
    'bytes around a stored element are lost',
    'common/codec/stored-json.ts',
    ' && surroundingBytes.every(isArrayPunctuation)',
    '',
  ),
  mutant(
    'a migrated key cannot be encoded',
    'machines/kv/migrated-key.ts',
    'keyMaxBytes + 1',
    'keyMaxBytes',
  ),
];
