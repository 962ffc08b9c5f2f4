/** C0 and C1 controls, line and paragraph separators, and bidirectional overrides. */
const controlPattern = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/gu;
const shortEscapes: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' };

export const hasControlCharacters = (text: string): boolean => text.search(controlPattern) !== -1;

/** Writes control characters as JSON does, so that text cannot add lines or control a terminal. */
export const escapeControls = (text: string): string =>
  text.replace(controlPattern, escapeCharacter);

/** Like `escapeControls`, but keeps line feeds and tabs. */
export const escapeMultiline = (text: string): string =>
  text.replace(controlPattern, character =>
    character === '\n' || character === '\t' ? character : escapeCharacter(character),
  );

const escapeCharacter = (character: string): string =>
  shortEscapes[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
