import { isUtf8 } from 'node:buffer';
import { parseJsonBodyInSteps } from '../../api/core/parse-json.ts';
import { RequestProblem } from '../../api/core/problem.ts';
import { streamAsUtf8 } from '../../common/platform/decode-text.ts';
import { runToEnd } from '../../common/steps.ts';
import { mebibyte } from '../../common/types.ts';
import { readJsonDocument } from '../../config/json-document.ts';
import { InputError, ObjectSplitter, type ObjectText } from './object-splitter.ts';

/** The highest value that `limits.bodyMaxBytes` can have. */
const objectMaxBytes = 16 * mebibyte;

/**
 * Yields the valid objects of each chunk of JSON or NDJSON. At invalid input, it first yields every
 * object before it and then throws an InputError.
 */
export async function* readObjects(input: AsyncIterable<Buffer>): AsyncGenerator<ObjectText[]> {
  const splitter = new ObjectSplitter(objectMaxBytes);
  for await (const chunk of streamAsUtf8(input, 'the input'))
    yield* validateAll(splitter.push(chunk));
  yield* validateAll(splitter.end());
}

function* validateAll(texts: Iterable<ObjectText>): Generator<ObjectText[]> {
  const objects: ObjectText[] = [];
  try {
    for (const text of texts) objects.push(validate(text));
  } catch (error) {
    yield objects;
    throw error;
  }
  yield objects;
}

/** Applies the rules of `POST /put_all`, which removes trailing commas. */
function validate(object: ObjectText): ObjectText {
  const { bytes, line } = object;
  try {
    const parsed = runToEnd(parseJsonBodyInSteps(bytes));
    return parsed.wasRepaired ? { bytes: Buffer.from(parsed.bytes), line } : object;
  } catch (error) {
    if (!(error instanceof RequestProblem)) throw error;
    if (!isUtf8(bytes)) throw new InputError(line, 'the object is not UTF-8; save it as UTF-8');
    const text = bytes.toString().trimEnd();
    const document = readJsonDocument(text);
    if (error.code !== 'badJson' || document.type !== 'notJson') {
      throw new InputError(line, error.message.replace('the body', 'the object'));
    }
    const { position, problem, advice } = document;
    const start = position.line === 1 ? '' : ` in the object that starts on line ${line}`;
    const rest = text.split(/\r\n?|\n/)[position.line - 1]?.slice(position.column - 1) ?? '';
    const excerpt = rest === '' ? '' : ` at '${rest.slice(0, 20)}'`;
    const message = `invalid JSON${start} (${problem}${excerpt}); ${advice}`;
    throw new InputError(line + position.line - 1, message);
  }
}
