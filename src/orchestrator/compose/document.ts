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
 * The text of a deployment as plain data. Whoever sends it may mean harm: what would take long, or
 * more memory than there is, is turned away before the library reads it.
 */

type Path = readonly PropertyKey[];
export type TextOfDeployment = {
  readonly value: unknown;
  /** Such as `line 3, column 5: `, as far as the path leads. */
  readonly placeOf: (path: Path) => string;
};

/** Words, signs and blanks: the library takes 10 µs for each, and everybody waits for it. */
const lexemesMax = 50_000;
/** The library calls itself for each level, until there is no room for that. */
const levelsMax = 50;
const aliasesMax = 100;
/** With what aliases repeat. */
const valuesMax = 50_000;
/** In objects of programs it stands for something else. */
const misleadingKey = '__proto__';

const hint = 'Correct the document; docs/services.md shows every key.';
const unreadable = (message: string): BadDeployment =>
  new BadDeployment('unreadable', message, hint);

/** Reads YAML, of which JSON is a part. Throws a BadDeployment. */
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
    // Each key would be compared with all others; we look at them ourselves.
    uniqueKeys: false,
  });
  const [document, second] = composer.compose(tokensOf(text, at), true, text.length);
  // A tag that nobody knows is only a warning to the library.
  const problem = document?.errors[0] ?? document?.warnings[0];
  if (problem !== undefined) {
    const message = problem.message.replace(/^[A-Z](?=[a-z])/, first => first.toLowerCase());
    throw unreadable(`${at(problem.pos[0])}it is no YAML or JSON that is understood: ${message}`);
  }
  if (second !== undefined) {
    throw unreadable(`${at(second.range[0])}another document begins; send one at a time`);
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
      throw new BadDeployment('tooLarge', `the document has more than ${lexemesMax} words`, hint);
    }
    if (parser.stack.length > levelsMax) {
      throw unreadable(`${at(parser.offset)}it is nested deeper than ${levelsMax} levels`);
    }
  }
  yield* parser.end();
}

/** As numbers they would have other digits in the end: 1234567890123456789 may be a name. */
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
      if (aliases > aliasesMax) throw unreadable(`it has more than ${aliasesMax} aliases`);
    },
    Map: (_, map) => refuseOddKeys(map, at),
  });
}

/** Those that stand twice, or that no object of ours could have. */
function refuseOddKeys({ items }: YAMLMap, at: (offset: number) => string): void {
  const known = new Set<string>();
  for (const { key } of items) {
    const refuse = (why: string): BadDeployment =>
      unreadable(`${at(isNode(key) ? (key.range?.[0] ?? 0) : 0)}${why}`);
    if (!isScalar(key) || key.value === null) throw refuse('expected a name as the key');
    const name = String(key.value);
    if (name === misleadingKey) throw refuse(`the key ${name} means something else in programs`);
    if (known.has(name)) throw refuse(`the key ${JSON.stringify(name)} is there twice; remove one`);
    known.add(name);
  }
}

function dataOf(document: Document): unknown {
  try {
    return document.toJS({ maxAliasCount: aliasesMax });
  } catch (error) {
    // It names nothing that is there, or too much.
    throw unreadable(`an alias cannot be followed: ${(error as Error).message}`);
  }
}

/** A tree, in which no two places share what an alias has repeated, with variables filled in. */
function copyOf(data: unknown, placeOf: (path: Path) => string): unknown {
  let count = 0;
  const copy = (value: unknown, path: Path): unknown => {
    count += 1;
    if (count > valuesMax) throw unreadable('by its aliases it says more than can be read');
    if (path.length > levelsMax) throw unreadable(`${placeOf(path)}an alias stands within itself`);
    if (typeof value === 'string') return filledIn(value, () => placeOf(path));
    if (Array.isArray(value)) return value.map((one, place) => copy(one, [...path, place]));
    if (typeof value !== 'object' || value === null) return value;
    const members = Object.entries(value).map(([name, one]) => [name, copy(one, [...path, name])]);
    return Object.fromEntries(members);
  };
  return copy(data, []);
}

/** Where the value is, or what was written last on the way to it. */
function offsetOf({ contents }: Document, path: Path): number {
  let node: unknown = contents;
  let offset = 0;
  for (const name of path) {
    const pair = isMap(node)
      ? node.items.find(({ key }) => isScalar(key) && String(key.value) === String(name))
      : undefined;
    const next = isSeq(node) ? node.items[Number(name)] : pair?.value;
    // The name of a value says more than the value.
    const shown = pair?.key ?? next;
    if (!isNode(shown)) break;
    offset = shown.range?.[0] ?? offset;
    if (isAlias(next)) break;
    node = next;
  }
  return offset;
}
