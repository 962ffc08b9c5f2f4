import { z } from 'zod';
import { assertArgument, optionsSchema } from '../../../src/common/errors/arguments.ts';
import {
  boolean,
  exactOptional,
  object,
  optional,
} from '../../../src/sdk/client/arguments/checks.ts';
import type { Journal } from '../../../src/sdk/client/journal/journal.ts';

/* Compile-time tests: the build fails if a type changes. Nothing here runs. */

type Options = { readonly a?: boolean } & ({ readonly b: boolean } | { readonly c: boolean });

export function checkMissingChecks(options: Options): void {
  const [exact, lenient] = [exactOptional(boolean), optional(boolean)];
  object<Options>({ a: exact, b: exact, c: exact });
  // @ts-expect-error: `c` has no check.
  object<Options>({ a: exact, b: exact });
  // @ts-expect-error: the check of `a` does not say what undefined means.
  object<Options>({ a: boolean, b: exact, c: exact });
  // @ts-expect-error: the type of `a` excludes undefined, so its check must refuse it.
  object<Options>({ a: lenient, b: exact, c: exact });
  // @ts-expect-error: the type of `a` includes undefined, so its check must accept it.
  object<{ readonly a?: boolean | undefined }>({ a: exact });
  // @ts-expect-error: the type of the options is missing.
  object({ a: boolean });

  const [a, b, c] = [z.boolean(), z.boolean(), z.boolean()];
  assertArgument('call', 'options', optionsSchema({ a, b, c }), options);
  // @ts-expect-error: `c` has no check.
  assertArgument('call', 'options', optionsSchema({ a, b }).optional(), options);
  // @ts-expect-error: `c` has no check.
  assertArgument('call', 'list', z.array(optionsSchema({ a, b })), [options]);
}

/** A program can use a consumer as a promise. */
export const checkConsume = (log: Journal): Promise<void> => log.consume('c', () => undefined);
