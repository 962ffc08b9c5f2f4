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
import { placeAt } from '../../config/json-document.ts';
import { BadDeployment } from './bad-deployment.ts';
import { filledIn } from './variables.ts';

/*
 * Parses a compose file into plain data. The input is untrusted, so anything that would take
 * excessive time or memory is rejected before the YAML library builds the document.
 */

type Path = readonly PropertyKey[];
export type TextOfDeployment = {
  readonly value: unknown;
  /** Formats the position of `path`, or of its nearest ancestor, as `line 3, column 5: `. */
  readonly placeOf: (path: Path) => string;
};

/** Limit on lexer tokens, including whitespace. Each blocks the event loop for about 10 µs. */
const lexemesMax = 50_000;
/** The YAML library recurses once per nesting level and would overflow the stack. */
const levelsMax = 50;
const aliasesMax = 100;
/** Limit on the number of values after aliases are expanded. */
const valuesMax = 50_000;
/** Rejected as a key to prevent prototype pollution. */
const misleadingKey = '__proto__';

const hint = 'Fix the compose file; docs/reference/compose.md lists every key.';
const unreadable = (message: string): BadDeployment =>
  new BadDeployment('unreadable', message, hint);

/** Parses YAML or JSON. Throws a BadDeployment if the text is invalid or too large. */
export function readDocument(text: string): TextOfDeployment {
  const at = (offset: number): string => {
    const { line, column } = placeAt(text, offset);
    return `line ${line}, column ${column}: `;
  };
  const document = parse(text, at);
  keepLongNumbers(document);
  refuseOddNodes(document, at);
  const placeOf = (path: Path): string => at(offsetOf(document, path));
  return { value: copyOf(dataOf(document), placeOf), placeOf };
}

function parse(text: string, at: (offset: number) => string): Document {
  const composer = new Composer({
    schema: 'core',
    merge: true,
    // The library's duplicate check takes quadratic time, so `checkMapKeys` does it instead.
    uniqueKeys: false,
  });
  const [document, second] = composer.compose(tokensOf(text, at), true, text.length);
  // Treat warnings as errors, because the library only warns about unknown tags.
  const problem = document?.errors[0] ?? document?.warnings[0];
  if (problem !== undefined) {
    const message = problem.message.replace(/^[A-Z](?=[a-z])/, first => first.toLowerCase());
    throw unreadable(`${at(problem.pos[0])}invalid YAML or JSON: ${message}`);
  }
  if (second !== undefined) {
    throw unreadable(`${at(second.range[0])}found a second YAML document; send one at a time`);
  }
  const isEmpty = isScalar(document?.contents) && document.contents.value === null;
  if (document?.contents == null || isEmpty) throw unreadable('the document is empty');
  return document;
}

function* tokensOf(text: string, at: (offset: number) => string): Generator<CST.Token> {
  const parser = new Parser();
  let count = 0;
  for (const lexeme of new Lexer().lex(text)) {
    yield* parser.next(lexeme);
    count += 1;
    if (count > lexemesMax) {
      throw new BadDeployment('tooLarge', `the document has more than ${lexemesMax} tokens`, hint);
    }
    if (parser.stack.length > levelsMax) {
      throw unreadable(
        `${at(parser.offset)}the document is nested deeper than ${levelsMax} levels`,
      );
    }
  }
  yield* parser.end();
}

/** Keeps unsafe integers as strings, so that an ID such as 1234567890123456789 loses no digits. */
function keepLongNumbers(document: Document): void {
  visit(document, {
    Scalar: (_, scalar) => {
      const { value, source } = scalar;
      if (Number.isInteger(value) && !Number.isSafeInteger(value)) scalar.value = source;
    },
  });
}

function refuseOddNodes(document: Document, at: (offset: number) => string): void {
  let aliases = 0;
  visit(document, {
    Alias: () => {
      aliases += 1;
      if (aliases > aliasesMax)
        throw unreadable(`the document has more than ${aliasesMax} aliases`);
    },
    Map: (_, map) => refuseOddKeys(map, at),
  });
}

/** Rejects duplicate, non-scalar and reserved keys. */
function refuseOddKeys({ items }: YAMLMap, at: (offset: number) => string): void {
  const known = new Set<string>();
  for (const { key } of items) {
    const refuse = (why: string): BadDeployment =>
      unreadable(`${at(isNode(key) ? (key.range?.[0] ?? 0) : 0)}${why}`);
    if (!isScalar(key) || key.value === null) throw refuse('expected a name as the key');
    const name = String(key.value);
    if (name === misleadingKey) throw refuse(`the key ${name} is reserved`);
    if (known.has(name)) throw refuse(`duplicate key ${JSON.stringify(name)}; remove one`);
    known.add(name);
  }
}

function dataOf(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: aliasesMax });
  } catch (error) {
    // An alias refers to a missing anchor or expands too many times.
    throw unreadable(`cannot resolve an alias: ${(error as Error).message}`);
  }
}

/**
 * Deep-copies the data, so that aliased values are no longer shared, and interpolates variables.
 */
function copyOf(data: unknown, placeOf: (path: Path) => string): unknown {
  let count = 0;
  const copy = (value: unknown, path: Path): unknown => {
    count += 1;
    if (count > valuesMax) throw unreadable(`aliases expand to more than ${valuesMax} values`);
    if (path.length > levelsMax) throw unreadable(`${placeOf(path)}an alias refers to itself`);
    if (typeof value === 'string') return filledIn(value, () => placeOf(path));
    if (Array.isArray(value)) return value.map((one, place) => copy(one, [...path, place]));
    if (typeof value !== 'object' || value === null) return value;
    const members = Object.entries(value).map(([name, one]) => [name, copy(one, [...path, name])]);
    return Object.fromEntries(members);
  };
  return copy(data, []);
}

/** Returns the source offset of the value at `path`, or of its nearest existing ancestor. */
function offsetOf({ contents }: Document, path: Path): number {
  let node: unknown = contents;
  let offset = 0;
  for (const name of path) {
    const pair = isMap(node)
      ? node.items.find(({ key }) => isScalar(key) && String(key.value) === String(name))
      : undefined;
    const next = isSeq(node) ? node.items[Number(name)] : pair?.value;
    // Point at the key where there is one, since it is easier to recognise than the value.
    const shown = pair?.key ?? next;
    if (!isNode(shown)) break;
    offset = shown.range?.[0] ?? offset;
    if (isAlias(next)) break;
    node = next;
  }
  return offset;
}
