import { z } from 'zod';

const wordPattern = /(?:[^\s"'\\]|\\.|"(?:[^"\\]|\\.)*"|'[^']*')+/gs;
const partPattern = /\\(.)|"((?:[^"\\]|\\.)*)"|'([^']*)'/gs;

/** The words of a line as a shell would split it; undefined when a quote is not closed. */
function wordsIn(line: string): readonly string[] | undefined {
  if (line.replaceAll(wordPattern, '').trim() !== '') return undefined;
  return (line.match(wordPattern) ?? []).map(word =>
    word.replaceAll(
      partPattern,
      (_, plain?: string, double?: string, single?: string) =>
        plain ?? single ?? double?.replaceAll(/\\(["\\$`])/g, '$1') ?? '',
    ),
  );
}

const error = 'expected the program and its arguments, ["node", "server.js"]';
const word = z.string({ error: 'expected a text' }).refine(text => !text.includes('\0'), {
  error: 'expected a text without zero bytes',
});

/** A program and its arguments, as a list or as one line. No shell ever reads them. */
export const commandWords = z
  .preprocess(
    value => (typeof value === 'string' ? (wordsIn(value) ?? value) : value),
    z.array(word, { error: `${error}, or one line in which every quote is closed` }).max(10_000),
  )
  .refine(words => words[0] !== undefined && words[0] !== '', { error });
