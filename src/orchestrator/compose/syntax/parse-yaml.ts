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
  type Node,
  Parser,
  type Scalar,
  type YAMLError,
  type YAMLMap,
} from 'yaml';
import type { BadDeployment } from '../bad-deployment.ts';
import { createFatalError } from '../diagnostics.ts';
import {
  expandedWeightMax,
  getOwnWeight,
  getTotalWeight,
  isNull,
  type Position,
  type ScalarNode,
  type SourceFile,
  type TreeNode,
  toItems,
} from './tree.ts';

/*
 * Parses YAML or JSON into a tree. The input is untrusted, so anything that would take excessive
 * time or memory is rejected early.
 */

/** Limit on lexer tokens, including whitespace. Each takes about 10 µs. */
const lexemesMax = 50_000;
/** The YAML library recurses once per nesting level and would overflow the stack. */
const nestingDepthMax = 50;
/** Rejected as a key to prevent prototype pollution. */
const reservedKey = '__proto__';
const mergeTags: Readonly<Record<string, TreeNode['tag']>> = {
  '!reset': 'reset',
  '!override': 'override',
};

const syntaxError = (position: Position, message: string): BadDeployment =>
  createFatalError('unreadable', position, message);

/** Returns the documents in a file: at least one. Throws a BadDeployment for invalid syntax. */
export function parseYaml(source: SourceFile): readonly TreeNode[] {
  // The library's duplicate check takes quadratic time, so `TreeBuilder` does it instead.
  const composer = new Composer({ schema: 'core', uniqueKeys: false });
  const builder = new TreeBuilder(source);
  const documents = Array.from(composer.compose(tokenize(source)), document => {
    requireValid(document, source);
    return builder.build(document.contents);
  }).filter(document => !isNull(document));
  if (documents.length === 0) throw syntaxError({ source, offset: 0 }, 'the document is empty');
  return documents;
}

function* tokenize(source: SourceFile): Generator<CST.Token> {
  const parser = new Parser();
  let tokenCount = 0;
  for (const lexeme of new Lexer().lex(source.text)) {
    yield* parser.next(lexeme);
    tokenCount += 1;
    const position = { source, offset: parser.offset };
    if (tokenCount > lexemesMax) {
      const message = `the document has more than ${lexemesMax} tokens`;
      throw createFatalError('tooLarge', position, message);
    }
    if (parser.stack.length > nestingDepthMax)
      throw syntaxError(position, `the document is nested deeper than ${nestingDepthMax} levels`);
  }
  yield* parser.end();
}

function requireValid({ errors, warnings }: Document, source: SourceFile): void {
  const isMergeTag = ({ code, pos }: YAMLError): boolean =>
    code === 'TAG_RESOLVE_FAILED' && Object.hasOwn(mergeTags, source.text.slice(...pos));
  // Warnings count as errors, because the library only warns about unknown tags.
  const problem = errors[0] ?? warnings.find(warning => !isMergeTag(warning));
  if (problem === undefined) return;
  const message = problem.message.replace(/^[A-Z](?=[a-z])/, letter => letter.toLowerCase());
  const [offset] = problem.pos;
  const line = source.text.slice(offset).split('\n', 1)[0] ?? '';
  const [, cause = ''] = pastedTextHints.find(([pattern]) => pattern.test(line)) ?? [];
  throw syntaxError({ source, offset }, `invalid YAML or JSON: ${message}${cause}`);
}

/** Causes of syntax errors in text that was copied from a web page. */
const pastedTextHints = [
  [/^```/, '; remove the Markdown fence'],
  [/\u00a0/, '; replace the non-breaking space in this line'],
] as const;

/** Converts the library's nodes, and expands aliases and merge keys (`<<`). */
class TreeBuilder {
  readonly #source: SourceFile;
  /** The value is undefined while the anchored node is being built. */
  readonly #anchors = new Map<string, TreeNode | undefined>();
  #weight = 0;

  constructor(source: SourceFile) {
    this.#source = source;
  }

  build(node: unknown): TreeNode {
    const position = this.#locate(node);
    if (!isNode(node)) return { kind: 'scalar', value: null, position };
    if (isAlias(node)) return this.#resolveAlias(node.source, position);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, undefined);
    const tree = { ...this.#buildValue(node, position), tag: mergeTags[node.tag ?? ''] };
    this.#weight += getOwnWeight(tree);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, tree);
    return tree;
  }

  #locate(node: unknown): Position {
    return { source: this.#source, offset: isNode(node) ? (node.range?.[0] ?? 0) : 0 };
  }

  #buildValue(node: Node, position: Position): TreeNode {
    if (isMap(node)) return { kind: 'map', entries: this.#buildEntries(node), position };
    if (!isSeq(node)) return buildScalar(node as Scalar, position);
    const items = node.items.map(item => this.build(item)).filter(({ tag }) => tag !== 'reset');
    return { kind: 'list', items, position };
  }

  #resolveAlias(name: string, position: Position): TreeNode {
    const target = this.#anchors.get(name);
    if (target === undefined) {
      const isOpen = this.#anchors.has(name);
      const message = `cannot resolve an alias: no anchor &${name} precedes it`;
      throw syntaxError(position, isOpen ? 'an alias refers to itself' : message);
    }
    this.#weight += getTotalWeight(target);
    if (this.#weight > expandedWeightMax)
      throw syntaxError(position, 'aliases expand to more than 50000 values or 5 MB');
    return target;
  }

  #buildEntries({ items }: YAMLMap): ReadonlyMap<string, TreeNode> {
    const entries = new Map<string, TreeNode>();
    const ownKeys = new Set<string>();
    for (const { key, value } of items) {
      const position = this.#locate(key);
      const name = this.#buildKey(key);
      if (ownKeys.has(name))
        throw syntaxError(position, `duplicate key ${JSON.stringify(name)}; remove one`);
      const child = this.build(value);
      if (name === '<<' && isScalar(key) && key.type === 'PLAIN') {
        addMergedEntries(entries, child, position);
      } else {
        ownKeys.add(name);
        entries.set(name, { ...child, position });
      }
    }
    return entries;
  }

  #buildKey(key: unknown): string {
    const node = this.build(key);
    if (node.kind !== 'scalar' || node.value === null)
      throw syntaxError(node.position, 'expected a name as the key');
    if (node.value === reservedKey)
      throw syntaxError(node.position, `the key ${reservedKey} is reserved`);
    return String(node.value);
  }
}

function buildScalar({ value, source, type, tag }: Scalar, position: Position): ScalarNode {
  const plainText = type === 'PLAIN' && tag === undefined ? source : undefined;
  const isExact =
    typeof value === 'number'
      ? !Number.isInteger(value) || Number.isSafeInteger(value)
      : typeof value !== 'object' || value === null;
  // Keep the text of an ID such as 1234567890123456789, so that it loses no digits.
  const exactValue = isExact ? (value as ScalarNode['value']) : (source ?? '');
  return { kind: 'scalar', value: exactValue, plainText, position };
}

/** Applies a merge key. Keys of the map itself, and of earlier merged maps, take precedence. */
function addMergedEntries(
  entries: Map<string, TreeNode>,
  merged: TreeNode,
  position: Position,
): void {
  for (const map of toItems(merged)) {
    if (map.kind !== 'map')
      throw syntaxError(position, 'expected a map or a list of maps after <<');
    for (const [key, child] of map.entries) if (!entries.has(key)) entries.set(key, child);
  }
}
