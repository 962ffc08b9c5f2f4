import {
  Composer,
  type CST,
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  Lexer,
  Parser,
  visit,
  type YAMLMap,
} from 'yaml';
import { positionAt } from '../../config/json-document.ts';
import { BadDeployment } from './bad-deployment.ts';
import { interpolate } from './variables.ts';

/*
 * Parses a compose file into plain data. The input is untrusted, so anything that would take
 * excessive time or memory is rejected before the YAML library builds the document.
 */

type Path = readonly PropertyKey[];
export type ParsedDocument = {
  readonly value: unknown;
  /** Formats the position of `path`, or of its nearest ancestor, as `line 3, column 5: `. */
  readonly locate: (path: Path) => string;
};

/** Limit on lexer tokens, including whitespace. Each blocks the event loop for about 10 µs. */
const lexemesMax = 50_000;
/** The YAML library recurses once per nesting level and would overflow the stack. */
const nestingDepthMax = 50;
const aliasesMax = 100;
/** Limit on the number of values after aliases are expanded. */
const expandedValuesMax = 50_000;
/** Rejected as a key to prevent prototype pollution. */
const reservedKey = '__proto__';

const composeFixHint = 'Fix the compose file; docs/reference/compose.md lists every key.';
const parseError = (message: string): BadDeployment =>
  new BadDeployment('unreadable', message, composeFixHint);

/** Parses YAML or JSON. Throws a BadDeployment if the text is invalid or too large. */
export function readDocument(text: string): ParsedDocument {
  const locateOffset = (offset: number): string => {
    const { line, column } = positionAt(text, offset);
    return `line ${line}, column ${column}: `;
  };
  const document = parseYaml(text, locateOffset);
  keepLongIntegersAsText(document);
  checkNodes(document, locateOffset);
  const locate = (path: Path): string => locateOffset(findOffset(document, path));
  return { value: expandAndInterpolate(toPlainData(document), locate), locate };
}

function parseYaml(text: string, locateOffset: (offset: number) => string): Document {
  const composer = new Composer({
    schema: 'core',
    merge: true,
    // The library's duplicate check takes quadratic time, so `checkMapKeys` does it instead.
    uniqueKeys: false,
  });
  const [document, secondDocument] = composer.compose(
    tokenize(text, locateOffset),
    true,
    text.length,
  );
  // Treat warnings as errors, because the library only warns about unknown tags.
  const problem = document?.errors[0] ?? document?.warnings[0];
  if (problem !== undefined) {
    const message = problem.message.replace(/^[A-Z](?=[a-z])/, firstLetter =>
      firstLetter.toLowerCase(),
    );
    throw parseError(`${locateOffset(problem.pos[0])}invalid YAML or JSON: ${message}`);
  }
  if (secondDocument !== undefined) {
    throw parseError(
      `${locateOffset(secondDocument.range[0])}found a second YAML document; send one at a time`,
    );
  }
  const isEmpty = isScalar(document?.contents) && document.contents.value === null;
  if (document?.contents == null || isEmpty) throw parseError('the document is empty');
  return document;
}

function* tokenize(text: string, locateOffset: (offset: number) => string): Generator<CST.Token> {
  const parser = new Parser();
  let tokenCount = 0;
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    tokenCount += 1;
    if (tokenCount > lexemesMax) {
      throw new BadDeployment(
        'tooLarge',
        `the document has more than ${lexemesMax} tokens`,
        composeFixHint,
      );
    }
    if (parser.stack.length > nestingDepthMax) {
      throw parseError(
        `${locateOffset(parser.offset)}the document is nested deeper than ${nestingDepthMax} levels`,
      );
    }
  }
  yield* parser.end();
}

/** Keeps unsafe integers as strings, so that an ID such as 1234567890123456789 loses no digits. */
function keepLongIntegersAsText(document: Document): void {
  visit(document, {
    Scalar: (_, scalar) => {
      const { value, source } = scalar;
      if (Number.isInteger(value) && !Number.isSafeInteger(value)) scalar.value = source;
    },
  });
}

function checkNodes(document: Document, locateOffset: (offset: number) => string): void {
  let aliasCount = 0;
  visit(document, {
    Alias: () => {
      aliasCount += 1;
      if (aliasCount > aliasesMax)
        throw parseError(`the document has more than ${aliasesMax} aliases`);
    },
    Map: (_, map) => checkMapKeys(map, locateOffset),
  });
}

/** Rejects duplicate, non-scalar and reserved keys. */
function checkMapKeys({ items }: YAMLMap, locateOffset: (offset: number) => string): void {
  const seenKeys = new Set<string>();
  for (const { key } of items) {
    const keyError = (reason: string): BadDeployment =>
      parseError(`${locateOffset(isNode(key) ? (key.range?.[0] ?? 0) : 0)}${reason}`);
    if (!isScalar(key) || key.value === null) throw keyError('expected a name as the key');
    const name = String(key.value);
    if (name === reservedKey) throw keyError(`the key ${name} is reserved`);
    if (seenKeys.has(name)) throw keyError(`duplicate key ${JSON.stringify(name)}; remove one`);
    seenKeys.add(name);
  }
}

function toPlainData(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: aliasesMax });
  } catch (error) {
    // An alias refers to a missing anchor or expands too many times.
    throw parseError(`cannot resolve an alias: ${(error as Error).message}`);
  }
}

/**
 * Deep-copies the data, so that aliased values are no longer shared, and interpolates variables.
 */
function expandAndInterpolate(data: unknown, locate: (path: Path) => string): unknown {
  let valueCount = 0;
  const copyValue = (value: unknown, path: Path): unknown => {
    valueCount += 1;
    if (valueCount > expandedValuesMax)
      throw parseError(`aliases expand to more than ${expandedValuesMax} values`);
    if (path.length > nestingDepthMax) throw parseError(`${locate(path)}an alias refers to itself`);
    if (typeof value === 'string') return interpolate(value, () => locate(path));
    if (Array.isArray(value)) return value.map((item, index) => copyValue(item, [...path, index]));
    if (typeof value !== 'object' || value === null) return value;
    const members = Object.entries(value).map(([name, item]) => [
      name,
      copyValue(item, [...path, name]),
    ]);
    return Object.fromEntries(members);
  };
  return copyValue(data, []);
}

/** Returns the source offset of the value at `path`, or of its nearest existing ancestor. */
function findOffset({ contents }: Document, path: Path): number {
  let node: unknown = contents;
  let offset = 0;
  for (const name of path) {
    const pair = isMap(node)
      ? node.items.find(({ key }) => isScalar(key) && String(key.value) === String(name))
      : undefined;
    const childNode = isSeq(node) ? node.items[Number(name)] : pair?.value;
    // Point at the key where there is one, since it is easier to recognise than the value.
    const target = pair?.key ?? childNode;
    if (!isNode(target)) break;
    offset = target.range?.[0] ?? offset;
    if (isAlias(childNode)) break;
    node = childNode;
  }
  return offset;
}
