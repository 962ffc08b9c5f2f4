import { z } from 'zod';
import { assertArgument, optionsSchema } from '../../../src/common/errors/arguments.ts';
import { boolean, object } from '../../../src/sdk/client/arguments/checks.ts';
import type { Journal } from '../../../src/sdk/client/journal/journal.ts';

/* Compile-time tests: the build fails if a type changes. Nothing here runs. */

type Options = { readonly a?: boolean } & ({ readonly b: boolean } | { readonly c: boolean });

export function checkMissingChecks(options: Options): void {
  object<Options>({ a: boolean, b: boolean, c: boolean });
  // @ts-expect-error: `c` has no check.
  object<Options>({ a: boolean, b: boolean });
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
