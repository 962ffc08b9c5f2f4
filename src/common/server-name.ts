/** Valid server names. They are restricted because they are also used as directory names. */
export const serverNamePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
export const invalidServerNameMessage = 'expected a name of letters, digits, ".", "_", "-"';

/** Explains why `name` cannot be used beside `others`, or returns undefined if it can. */
export function findCaseConflict(name: string, others: readonly string[]): string | undefined {
  const twin = others.find(other => other !== name && other.toLowerCase() === name.toLowerCase());
  if (twin === undefined) return undefined;
  return (
    `the server names ${twin} and ${name} differ only in case, so they would share their files on ` +
    'macOS and Windows; choose another name'
  );
}
