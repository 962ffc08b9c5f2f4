/*
 * The state machine grants a held lock to any request with the same holder, so that a retry keeps its
 * token. A gateway therefore makes the holder of each acquisition unique by appending an ID to the
 * caller's name. Reads show only the name.
 */

const idLength = 16;
const idSuffix = new RegExp(`~[0-9a-f]{${idLength}}$`);

/** The number of characters that `toUniqueHolder` adds. */
export const holderSuffixLength = 1 + idLength;

/** `hexId` has at least 16 hexadecimal digits. */
export const toUniqueHolder = (name: string, hexId: string): string =>
  `${name}~${hexId.slice(0, idLength)}`;

export const toHolderName = (holder: string): string => holder.replace(idSuffix, '');
