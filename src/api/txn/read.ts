import { type JsonContainer, scanJsonInSteps } from '../../common/codec/scan-json.ts';
import { jsonStepBytes } from '../../common/codec/split-json-array.ts';
import type { Steps } from '../../common/steps.ts';
import { jsonDepthMax } from '../../machines/runtime/input-rules.ts';
import { operationsMax, type Transaction } from '../../machines/runtime/transaction.ts';
import { parseJsonBodyInSteps } from '../core/parse-json.ts';
import type { ReceivedBody } from '../core/request-body.ts';
import { validateInput } from '../core/validate.ts';
import { parseTransaction, type ScannedBatch } from './parse.ts';
import { type TransactionBody, transactionSchema, validateTransactionBody } from './schema.ts';

/** The `entries` or `batches` of an append may be empty in `body`. The transaction has them. */
type TransactionRequest = { readonly body: TransactionBody; readonly transaction: Transaction };

/** Validates and converts the body of `POST /v1/txn`. Journal entries are scanned, but not parsed. */
export function* readTransaction(sent: Buffer): Steps<ReceivedBody<TransactionRequest>> {
  const { outline, batches } = cutOut(sent, yield* findBatches(sent));
  const { value, bytes } = yield* parseJsonBodyInSteps(outline);
  const body =
    bytes.length <= jsonStepBytes
      ? validateInput(transactionSchema, value)
      : yield* validateTransactionBody(value);
  const transaction = yield* parseTransaction(body, bytes, ({ byteOffset }) =>
    batches.get(byteOffset - bytes.byteOffset),
  );
  return { value: { body, transaction }, bytes: batches.size > 0 ? sent : bytes };
}

const [batchPrefix, listPrefix] = [Buffer.from('"entries":'), Buffer.from('"batches":')];
/** The body, a branch, an operation and its array. */
const batchDepth = 4;

/** Finds valid batches, and lists of batches. The parser explains what is wrong with any others. */
function* findBatches(text: Buffer): Steps<readonly JsonContainer[]> {
  if (!text.includes(batchPrefix) && !text.includes(listPrefix)) return [];
  const found: JsonContainer[] = [];
  const onContainer = (container: JsonContainer): void => {
    const { isArray, elementCount, firstNonObject, memberStart } = container;
    if (!isArray || elementCount === 0 || found.length >= operationsMax) return;
    const isNamed = (prefix: Buffer): boolean =>
      prefix.every((byte, index) => text[memberStart + index] === byte);
    if (isNamed(batchPrefix) ? firstNonObject === undefined : isNamed(listPrefix))
      found.push(container);
  };
  const scan = yield* scanJsonInSteps(text, { depth: batchDepth, onContainer });
  return scan.isValid && scan.depth <= jsonDepthMax ? found : [];
}

/** Empties the arrays. Returns the rest of the text, and each array by its offset in that. */
function cutOut(text: Buffer, arrays: readonly JsonContainer[]) {
  const batches = new Map<number, ScannedBatch>();
  if (arrays.length === 0) return { outline: text, batches };
  const parts: Buffer[] = [];
  let [offset, length] = [0, 0];
  for (const { start, end, elementCount } of arrays) {
    parts.push(text.subarray(offset, start + 1));
    length += start + 1 - offset;
    batches.set(length - 1, { count: elementCount, data: text.subarray(start, end) });
    offset = end - 1;
  }
  return { outline: Buffer.concat([...parts, text.subarray(offset)]), batches };
}
