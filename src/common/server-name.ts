/** Valid server names. They are restricted because they are also used as directory names. */
export const serverNamePattern = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
export const invalidServerNameMessage = 'expected a name of letters, digits, ".", "_", "-"';
