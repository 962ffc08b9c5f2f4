import { inFile, type Mutant, withFocus } from './mutant.ts';

const guards = 'requests/journal-guards.ts';

const edits: readonly (readonly [name: string, file: string, from: string, to: string])[] = [
  [
    'a trim needs no confirmation',
    'requests/journal-trim.ts',
    'if (!dryRun) refuseLosses',
    'if (false) refuseLosses',
  ],
  ['a trim ignores the rules', guards, 'if (mayKeep &&', 'if (false &&'],
  ['a prefix may cover the names after its slash', guards, "of ['', ", "of [''] ?? ['', "],
  ['a rule needs no confirmation', 'gateway/journal/trim-routes.ts', 'if (!confirm)', 'if (false)'],
  ['a rule may delete by age at once', guards, '(isShorter ?', '(false ?'],
  ['a rule may delete by size at once', guards, '(isSmaller ?', '(false ?'],
  ['the removal of a rule may delete at once', guards, 'next.excessBytes > 0', 'false'],
  [
    'a deploy needs no confirmation',
    'requests/services/prepare-deployment.ts',
    'if (!acceptsLoss)',
    'if (false)',
  ],
  ['a prefix may be a pattern', 'api/journal/fields.ts', '!isPattern(prefix)', 'true'],
];

/** Each lets a request delete more than it names, or select nothing in silence. */
export const guardMutants: readonly Mutant[] = edits.map(([name, file, from, to]) =>
  withFocus('gateway')(`guards: ${name}`, inFile(file, from, to)),
);
