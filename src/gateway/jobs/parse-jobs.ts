import { RequestProblem } from '../../api/core/problem.ts';
import { type WrittenLimit, writtenMember } from '../../api/core/raw-json.ts';
import { newJobsOf, newJobsShape } from '../../api/jobs/new-jobs.ts';
import { splitJsonArray, trimJson } from '../../common/codec/split-json-array.ts';
import type { NewJob } from '../../machines/jobs/add.ts';
import { requireJson, typeOf } from '../http/guards/origin-check.ts';
import { type BodyRule, flagsOf, largeBody } from '../http/request/bodies.ts';
import { parseJsonBody } from '../http/request/parse-json.ts';
import { readBody } from '../http/request/read-body.ts';

/** Newline-delimited JSON. It needs no CSRF check because HTML forms cannot send this type. */
const linesType = 'application/x-ndjson';
const lineBreak = 0x0a;

/** The parsed values of a body, with the raw bytes of each. */
type Written = {
  readonly values: readonly unknown[];
  readonly texts: readonly Uint8Array[];
  /** True for a single object, whose errors omit the index. */
  readonly isOne: boolean;
};

export type PostedJobs = { readonly jobs: readonly NewJob[]; readonly isOne: boolean };

/** Reads one job, an array of jobs, or NDJSON. Payloads keep their original bytes. */
export const postedJobs: BodyRule<PostedJobs> = {
  shape: newJobsShape,
  async read(ctx, bodyMaxBytes) {
    const isInLines = typeOf(ctx) === linesType;
    if (!isInLines) requireJson(ctx, flagsOf('{"payload":{"hello":"world"}}'));
    const bytes = await readBody(ctx, largeBody(bodyMaxBytes));
    const written = isInLines ? writtenInLines(bytes) : writtenAtOnce(bytes);
    return { value: jobsOf(written), bytes };
  },
};

function writtenAtOnce(body: Uint8Array): Written {
  const { value, bytes } = parseJsonBody(body);
  return Array.isArray(value)
    ? { values: value, texts: splitJsonArray(bytes), isOne: false }
    : { values: [value], texts: [bytes], isOne: true };
}

function writtenInLines(body: Uint8Array): Written {
  const values: unknown[] = [];
  const texts: Uint8Array[] = [];
  let number = 0;
  for (let start = 0; start < body.length; ) {
    const end = body.indexOf(lineBreak, start);
    const line = trimJson(body.subarray(start, end < 0 ? body.length : end));
    start = end < 0 ? body.length : end + 1;
    number += 1;
    // Blank lines are allowed.
    if (line.length === 0) continue;
    const { value, bytes } = parseLine(line, number);
    values.push(value);
    texts.push(bytes);
  }
  return { values, texts, isOne: false };
}

function parseLine(line: Uint8Array, number: number) {
  try {
    return parseJsonBody(line);
  } catch (error) {
    if (!(error instanceof RequestProblem)) throw error;
    throw new RequestProblem(error.code, `line ${number}: ${error.message}`, error.hint);
  }
}

function jobsOf({ values, texts, isOne }: Written): PostedJobs {
  const payloadAt = (place: number) => (limit: WrittenLimit) =>
    writtenMember(texts[place] ?? none, 'payload', limit);
  return { jobs: newJobsOf(values, payloadAt, { isOne }), isOne };
}
const none = new Uint8Array(0);
