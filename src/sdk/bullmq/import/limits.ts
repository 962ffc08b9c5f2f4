import { codecSchema } from '../../../client/arguments/codec-schema.ts';
import { EncodeError } from '../../../common/codec/byte-writer.ts';
import { type Codec, encode } from '../../../common/codec/codec.ts';
import { runToEnd } from '../../../common/steps.ts';
import {
  findInvalidField,
  type ImportRecord,
  importRecordCodec,
} from '../../../machines/bullmq/import-records.ts';
import { logMaxBytes } from '../../../machines/jobs/job-log.ts';

/* Says in BullMQ's terms why the cluster cannot store a value. */

const bullNames = new Map([
  ['result', 'returnvalue'],
  ['options', 'opts'],
  ['logs', 'log'],
  ['value', "child's result"],
  ['count', 'max'],
  ['perMs', 'duration'],
  ['set', 'metadata'],
]);
const toBullName = (field: string): string => bullNames.get(field) ?? field;

export function findRecordProblem(record: ImportRecord): string | undefined {
  const problem = findLimitProblem(importRecordCodec, record);
  const field = problem === undefined ? runToEnd(findInvalidField(record)) : undefined;
  if (field === undefined) return problem;
  return field === 'logs'
    ? `its log exceeds ${logMaxBytes} bytes`
    : `its ${toBullName(field)} is not valid JSON`;
}

export function findLimitProblem<Value>(codec: Codec<Value>, value: Value): string | undefined {
  try {
    encode(codec, value);
    return undefined;
  } catch (error) {
    if (!(error instanceof EncodeError)) throw error;
    // The schema is slower than the encoder, but names the field.
    const issue = codecSchema(codec).safeParse(value).error?.issues[0];
    if (issue === undefined) return error.message;
    const field = toBullName(issue.path.findLast(step => typeof step === 'string') ?? 'value');
    const actual = issue.path.reduce<unknown>((part, step) => Object(part)[step], value);
    const allowed = issue.code === 'too_big' ? `expected at most ${issue.maximum}` : issue.message;
    const subject = typeof issue.path.at(-1) === 'number' ? `an entry of its` : 'its';
    return `${subject} ${field} ${describeValue(actual)}, ${allowed}`;
  }
}

/** Never quotes a text, which may be private. */
function describeValue(value: unknown): string {
  if (typeof value === 'string') return `has ${Buffer.byteLength(value)} bytes`;
  return Array.isArray(value) ? `has ${value.length} entries` : `is ${value}`;
}
