/*
 * A pattern is a JSON value in which a placeholder such as "<number>" matches any value of that
 * type. Objects may have more fields than their pattern.
 */

const isObject = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null;

const placeholder = (value: unknown): string => `<${value === null ? 'null' : typeof value}>`;

/**
 * Builds a pattern from the results of two runs. Values that differ, or whose path matches
 * `volatile`, become placeholders.
 */
export function createPattern(a: unknown, b: unknown, volatile: RegExp, path = ''): unknown {
  if (placeholder(a) !== placeholder(b)) return '<any>';
  if (!isObject(a) || !isObject(b)) return a === b && !volatile.test(path) ? a : placeholder(a);
  if (a['length'] !== b['length']) throw new Error(`the runs disagree on the length of ${path}`);
  const entries = Object.keys(a).map(
    key => [key, createPattern(a[key], b[key], volatile, `${path}.${key}`)] as const,
  );
  return Array.isArray(a) ? entries.map(([, value]) => value) : Object.fromEntries(entries);
}

export function findMismatches(pattern: unknown, actual: unknown, path = ''): string[] {
  if (pattern === actual || pattern === '<any>' || pattern === placeholder(actual)) return [];
  if (!isObject(pattern) || !isObject(actual)) {
    return [`${path}: expected ${JSON.stringify(pattern)}, got ${JSON.stringify(actual)}`];
  }
  // An array's own properties include `length`, so this also detects extra items.
  return Object.getOwnPropertyNames(pattern).flatMap(key =>
    findMismatches(pattern[key], actual[key], `${path}.${key}`),
  );
}
