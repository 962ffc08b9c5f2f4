/**
 * Like `JSON.parse`, but `JSON.stringify` writes each number of the value as the text had it. A number
 * that would change, such as a 64-bit ID or `1.10`, is a `JSON.rawJSON` object.
 */
export function parseExactJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  // A reviver is slow, and most texts come from `JSON.stringify`.
  return JSON.stringify(value) === text ? value : JSON.parse(text, keepDigits);
}

const keepDigits = (_: string, value: unknown, { source }: { source?: string } = {}): unknown =>
  typeof value === 'number' && source && String(value) !== source ? JSON.rawJSON(source) : value;
