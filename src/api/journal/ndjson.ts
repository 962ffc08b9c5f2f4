import { asBuffer } from '../../common/codec/byte-string.ts';
import { ByteWriter } from '../../common/codec/byte-writer.ts';
import { trimJson } from '../../common/codec/split-json-array.ts';
import { stripUtf8Mark } from '../../common/platform/decode-text.ts';
import { createRowCounter, type Steps } from '../../common/steps.ts';
import { RequestProblem } from '../core/problem.ts';
import {
  type EntryBatch,
  jsonTypes,
  objectArrayBody,
  type ReceivedBody,
  type RequestBody,
  singleObjectBody,
} from '../core/request-body.ts';

const ndjsonTypePattern = /^application\/(x-)?(ndjson|jsonl|jsonlines)$/;
const [lineFeed, comma, openBracket, closeBracket] = [0x0a, 0x2c, 0x5b, 0x5d];
const [carriageReturn, openBrace] = [0x0d, 0x7b];
const bytesPerRow = 1024;
const hint =
  'Nothing was stored. Send one JSON object per line, in UTF-8, as "jq -c" prints them. With curl, use --data-binary, because -d removes line breaks.';

/** The body of `/put_all`: a JSON array of objects or, with its content type, NDJSON. */
export const entriesBody: RequestBody<EntryBatch> = {
  ...objectArrayBody,
  mediaTypes: jsonTypes(objectArrayBody.example, ndjsonTypePattern),
  parse: (bytes, mediaType) =>
    ndjsonTypePattern.test(mediaType) ? parseLines(bytes) : parseArray(bytes, mediaType),
};

function* parseArray(bytes: Buffer, mediaType: string): Steps<ReceivedBody<EntryBatch>> {
  try {
    return yield* objectArrayBody.parse(bytes, mediaType);
  } catch (error) {
    if (!(error instanceof RequestProblem) || trimJson(bytes)[0] !== openBrace) throw error;
    const advice =
      'Send a JSON array of objects. One object goes to /put_key, and one object per line needs ' +
      '"Content-Type: application/x-ndjson".';
    throw new RequestProblem(error.code, error.message, advice);
  }
}

function* parseLines(bytes: Buffer): Steps<ReceivedBody<EntryBatch>> {
  const array = new ByteWriter(bytes.length + 2);
  const lineBreak = bytes.includes(lineFeed) ? lineFeed : carriageReturn;
  const isStepOver = createRowCounter();
  let [count, wasRepaired] = [0, false];
  let start = bytes.length - stripUtf8Mark(bytes).length;
  for (let lineNumber = 1; start < bytes.length; lineNumber += 1) {
    const lineEnd = bytes.indexOf(lineBreak, start) + 1 || bytes.length;
    const line = trimJson(bytes.subarray(start, lineEnd));
    start = lineEnd;
    if (isStepOver(1 + line.length / bytesPerRow)) yield;
    if (line.length === 0) continue;
    const batch = yield* parseLine(asBuffer(line), lineNumber);
    array.byte(count === 0 ? openBracket : comma);
    array.raw(batch.data.subarray(1, -1));
    count += 1;
    wasRepaired ||= batch.wasRepaired;
  }
  if (count === 0) throw new RequestProblem('badJson', 'the body is empty', hint);
  array.byte(closeBracket);
  return { value: { count, data: array.finish(), wasRepaired }, bytes };
}

function* parseLine(line: Buffer, lineNumber: number): Steps<EntryBatch> {
  try {
    return (yield* singleObjectBody.parse(line, 'application/json')).value;
  } catch (error) {
    if (!(error instanceof RequestProblem)) throw error;
    const detail = `line ${lineNumber}: ${error.message.replace('the body', 'the line')}`;
    throw new RequestProblem(error.code, detail, hint);
  }
}
