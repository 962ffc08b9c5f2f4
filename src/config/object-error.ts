/** The error message of a strict object schema. */
export function formatObjectError(issue: {
  code?: string;
  keys?: readonly string[] | undefined;
}): string {
  return issue.code === 'unrecognized_keys'
    ? `unknown field ${issue.keys?.map(key => `"${key}"`).join(', ')}`
    : 'expected an object';
}
