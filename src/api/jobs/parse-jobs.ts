import { splitJsonArrayInSteps, trimJson } from '../../common/codec/split-json-array.ts';
import type { Steps } from '../../common/steps.ts';
import { type ParsedBody, parseJsonBodyInSteps } from '../core/parse-json.ts';
import { RequestProblem } from '../core/problem.ts';
import { extractRawMember, type JsonSizeLimit } from '../core/raw-json.ts';
import { jsonTypes, largeBodyLimit, type RequestBody } from '../core/request-body.ts';
import type { JobToAdd } from './add-operation.ts';
import { newJobsSchema, parseNewJobs } from './new-jobs.ts';

/** Newline-delimited JSON. It needs no CSRF check because HTML forms cannot send this type. */
const ndjsonType = 'application/x-ndjson';
const exampleBody = '{"payload":{"hello":"world"}}';
const newlineByte = 0x0a;

/** The parsed values of a body, with the raw bytes of each. */
type JsonValues = {
  readonly values: readonly unknown[];
  readonly texts: readonly Uint8Array[];
  /**
   * True if the body is a single job rather than a list. Error messages then omit the job's index.
   */
  readonly isSingle: boolean;
};

export type ParsedJobs = { readonly jobs: readonly JobToAdd[]; readonly isSingle: boolean };

/** Reads one job, an array of jobs, or NDJSON. Payloads keep their original bytes. */
export const jobsBody: RequestBody<ParsedJobs, typeof newJobsSchema> = {
  schema: newJobsSchema,
  acceptsOneElement: true,
  example: exampleBody,
  mediaTypes: jsonTypes(exampleBody, new RegExp(`^${ndjsonType}$`)),
  getLimit: largeBodyLimit,
  *parse(bytes, mediaType) {
    return { value: yield* parseJobs(bytes, mediaType === ndjsonType), bytes };
  },
};

function* parseJsonValues(body: Uint8Array): Steps<JsonValues> {
  const { value, bytes } = yield* parseJsonBodyInSteps(body);
  return Array.isArray(value)
    ? { values: value, texts: yield* splitJsonArrayInSteps(bytes), isSingle: false }
    : { values: [value], texts: [bytes], isSingle: true };
}

function* parseNdjson(body: Uint8Array): Steps<JsonValues> {
  const values: unknown[] = [];
  const rawValues: Uint8Array[] = [];
  let lineNumber = 0;
  for (let start = 0; start < body.length;) {
    const end = body.indexOf(newlineByte, start);
    const line = trimJson(body.subarray(start, end < 0 ? body.length : end));
    start = end < 0 ? body.length : end + 1;
    lineNumber += 1;
    // Blank lines are allowed.
    if (line.length === 0) continue;
    yield;
    const { value, bytes } = yield* parseLine(line, lineNumber);
    values.push(value);
    rawValues.push(bytes);
  }
  return { values, texts: rawValues, isSingle: false };
}

function* parseLine(line: Uint8Array, lineNumber: number): Steps<ParsedBody> {
  try {
    return yield* parseJsonBodyInSteps(line);
  } catch (error) {
    if (!(error instanceof RequestProblem)) throw error;
    throw new RequestProblem(error.code, `line ${lineNumber}: ${error.message}`, error.hint);
  }
}

function* parseJobs(body: Uint8Array, isNdjson: boolean): Steps<ParsedJobs> {
  const { values, texts, isSingle } = yield* isNdjson ? parseNdjson(body) : parseJsonValues(body);
  yield;
  const createPayloadReader = (index: number) => (limit: JsonSizeLimit) =>
    extractRawMember(texts[index] ?? emptyBytes, 'payload', limit);
  return { jobs: yield* parseNewJobs(values, createPayloadReader, { isSingle }), isSingle };
}
const emptyBytes = new Uint8Array(0);
