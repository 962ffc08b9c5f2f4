const integerPattern = /^(?:0|-?[1-9]\d{0,15})$/;

/**
 * Parses an integer in canonical decimal form. Returns undefined for `+5`, ` 5`, `5e3`, `05` and
 * `5.0`, and outside the bounds. After a restore, the cluster's numbers have 16 digits.
 */
export function parseInteger(
  text: string,
  min = Number.MIN_SAFE_INTEGER,
  max = Number.MAX_SAFE_INTEGER,
): number | undefined {
  if (!integerPattern.test(text)) return undefined;
  const number = Number(text);
  return Number.isSafeInteger(number) && number >= min && number <= max ? number : undefined;
}
