/** Quotes a word for a command that a user will paste into a shell. On Windows, that is PowerShell. */
export function quoteForShell(word: string): string {
  if (/^[\w./:-]+$/.test(word)) return word;
  if (process.platform === 'win32') return `'${word.replaceAll(/['‘-‛]/g, '$&$&')}'`;
  return quoteForPosixShell(word);
}

/** Quotes a word for sh, bash or zsh, on any platform. */
export const quoteForPosixShell = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;
