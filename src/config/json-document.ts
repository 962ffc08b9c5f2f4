// The alias gives bundlers the library's ES module build; they cannot follow its UMD imports.
import {
  findNodeAtLocation,
  type Node,
  type ParseError,
  parseTree,
  printParseErrorCode,
} from '#jsonc-parser';

/** A 1-based position in a text file, for error messages. */
export type TextPosition = { readonly line: number; readonly column: number };

export type JsonDocument = {
  readonly value: unknown;
  /** Duplicate keys. `JSON.parse` would silently keep only the last value. */
  readonly repeated: readonly { readonly field: string; readonly position: TextPosition }[];
  /** Returns the position of a field, or of its nearest ancestor if the field is missing. */
  locate(path: readonly PropertyKey[]): TextPosition;
};
export type JsonParseResult =
  | ({ readonly type: 'read' } & JsonDocument)
  | {
      readonly type: 'notJson';
      readonly position: TextPosition;
      readonly problem: string;
      readonly advice: string;
    };

/** Parses JSON and keeps the source position of every field. */
export function readJsonDocument(text: string): JsonParseResult {
  const errors: ParseError[] = [];
  const tree = tryParseTree(text, errors);
  if (tree === undefined || errors.length > 0) return toParseFailure(text, errors[0]);
  const value = tryParseJson(text);
  if (value === undefined) return toParseFailure(text, undefined);
  return {
    type: 'read',
    value: value.parsed,
    repeated: findDuplicates(tree, '').map(({ field, node }) => ({
      field,
      position: positionAt(text, node.offset),
    })),
    locate: path => positionAt(text, findNearestNode(tree, path).offset),
  };
}

function tryParseTree(text: string, errors: ParseError[]): Node | undefined {
  try {
    return parseTree(text, errors, { disallowComments: true, allowTrailingComma: false });
  } catch (error) {
    // The parser is recursive, so extreme nesting overflows the stack. Treat that as invalid.
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Parses with `JSON.parse`, which is stricter than jsonc-parser. Returns undefined on failure. */
function tryParseJson(text: string): { readonly parsed: unknown } | undefined {
  try {
    return { parsed: JSON.parse(text) };
  } catch {
    return undefined;
  }
}

function toParseFailure(text: string, error: ParseError | undefined): JsonParseResult {
  const errorCode = error === undefined ? 'CannotBeRead' : printParseErrorCode(error.error);
  const problem = errorCode.replaceAll(/(?<=.)[A-Z]/g, letter => ` ${letter}`).toLowerCase();
  const offset = error?.offset ?? 0;
  return {
    type: 'notJson',
    position: positionAt(text, offset),
    problem,
    advice: suggestFix(text, offset),
  };
}

/** Names the common mistakes that the parser's error codes do not explain. */
function suggestFix(text: string, offset: number): string {
  const [textBefore, textAfter] = [text.slice(0, offset).trimEnd(), text.slice(offset)];
  if (text.trim() === '') return 'the file is empty; list the servers under "nodes"';
  if (textBefore.endsWith(',') && /^[}\]]/.test(textAfter)) return 'remove the trailing comma';
  if (/^(?:\/[/*]|#)/.test(textAfter)) return 'remove the comment';
  if (textAfter.startsWith('```')) return 'remove the Markdown fence';
  return /^['‘“„]/.test(textAfter) ? 'use straight double quotes' : 'correct it';
}

/** Converts a character offset to a line and column. */
export function positionAt(text: string, offset: number): TextPosition {
  const linesBefore = text.slice(0, offset).split(/\r\n|\r|\n/);
  return { line: linesBefore.length, column: (linesBefore.at(-1)?.length ?? 0) + 1 };
}

function findNearestNode(tree: Node, path: readonly PropertyKey[]): Node {
  const segments = path.filter(step => typeof step !== 'symbol');
  for (let length = segments.length; length > 0; length -= 1) {
    const node = findNodeAtLocation(tree, segments.slice(0, length));
    // Point at the key rather than at its value.
    if (node !== undefined) return node.parent?.type === 'property' ? node.parent : node;
  }
  return tree;
}

function findDuplicates(
  node: Node,
  path: string,
): { readonly field: string; readonly node: Node }[] {
  const seenFields = new Set<string>();
  return (node.children ?? []).flatMap(child => {
    const [key, value] = child.type === 'property' ? (child.children ?? []) : [undefined, child];
    const name = key === undefined ? path : `${path}${path === '' ? '' : '.'}${key.value}`;
    const isRepeated = key !== undefined && seenFields.has(name);
    seenFields.add(name);
    const nestedDuplicates = value === undefined ? [] : findDuplicates(value, name);
    return isRepeated ? [{ field: name, node: child }, ...nestedDuplicates] : nestedDuplicates;
  });
}
