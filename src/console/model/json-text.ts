/*
 * Works on the text of JSON. Parsing and printing a user's value would reorder its fields, drop
 * repeated ones and round large numbers. All inputs must be valid JSON.
 */

/** Selects members by name. Those of the outermost object have depth 1, and arrays count too. */
export type Members = { readonly depth: number; readonly names: readonly string[] };

const tokenPattern = /"[^"\\]*(?:\\.[^"\\]*)*"|[{}[\],:]|[^\s"{}[\],:]+/g;
/** Indenting every level would make the text of a deep value grow quadratically. */
const indentedDepthMax = 20;

const isOpening = (token: string): boolean => token === '{' || token === '[';
const isClosing = (token: string): boolean => token === '}' || token === ']';

/** Parses JSON, but replaces the values of the selected members with their text. */
export function parseKeepingText<Value>(json: string, members: Members): Value {
  const parts: string[] = [];
  let [depth, copiedEnd, previous, isKept] = [0, 0, '', false];
  for (const { 0: token, index } of json.matchAll(tokenPattern)) {
    if (depth === members.depth && token === ':' && members.names.includes(JSON.parse(previous))) {
      parts.push(json.slice(copiedEnd, index + 1));
      [copiedEnd, isKept] = [index + 1, true];
    } else if (depth === members.depth && isKept && (token === ',' || token === '}')) {
      parts.push(JSON.stringify(json.slice(copiedEnd, index).trim()));
      [copiedEnd, isKept] = [index, false];
    }
    depth += Number(isOpening(token)) - Number(isClosing(token));
    previous = token;
  }
  return JSON.parse(parts.join('') + json.slice(copiedEnd));
}

/** Indents JSON, and changes nothing but the space between its tokens. */
export function indentJson(json: string): string {
  let [text, depth, previous] = ['', 0, ''];
  for (const [token] of json.matchAll(tokenPattern)) {
    if (isClosing(token)) depth -= 1;
    const startsLine = previous === ',' || isOpening(previous) !== isClosing(token);
    if (startsLine) text += `\n${'  '.repeat(Math.min(depth, indentedDepthMax))}`;
    text += token === ':' ? ': ' : token;
    if (isOpening(token)) depth += 1;
    previous = token;
  }
  return text;
}

/** Serializes an object that has at least one member, and adds one whose value is already JSON. */
export const stringifyWithText = (object: object, name: string, json: string): string =>
  `${JSON.stringify(object).slice(0, -1)},${JSON.stringify(name)}:${json}}`;
