import { posix } from 'node:path';
import { z } from 'zod';
import { absolutePathSchema } from '../../spec/field-rules.ts';
import { listOf, shortOrLongList } from './collections.ts';
import {
  booleanSchema,
  bytesSchema,
  modeSchema,
  nonEmptyTextSchema,
  oneOf,
  optionalTextSchema,
  textSchema,
} from './scalars.ts';
import { composeObject, guardedKey, ignoredKey, refusedKey, supportedKey } from './support.ts';

const propagations = ['private', 'rprivate', 'slave', 'rslave', 'shared', 'rshared'] as const;
const shortSyntaxPattern =
  /^(?:(?<source>(?:[A-Za-z]:\\)?[^:]+):)?(?<target>[^:]+)(?::(?<flags>[^:]+))?$/;
const knownFlags: readonly string[] = ['ro', 'rw', 'nocopy', 'z', 'Z', ...propagations];
const consistencyModes: readonly unknown[] = ['cached', 'delegated', 'consistent'];

/** Expands the short syntax `data:/var/lib/data:ro`. A path as the source makes a bind mount. */
export function expandMount(shortSyntax: string): { readonly target: string } | undefined {
  const { source, target, flags: flagText } = shortSyntaxPattern.exec(shortSyntax)?.groups ?? {};
  if (target === undefined) return undefined;
  const flags = flagText?.split(',') ?? [];
  const findFlag = (...names: readonly string[]): string | null =>
    flags.findLast(flag => names.includes(flag)) ?? null;
  const otherFlags = flags.filter(flag => !knownFlags.includes(flag));
  const mount = {
    type: /^[./~]|\\/.test(source ?? '') ? 'bind' : 'volume',
    source,
    target,
    read_only: findFlag('ro', 'rw') === 'ro',
    volume: { nocopy: flags.includes('nocopy') },
    bind: { propagation: findFlag(...propagations), selinux: findFlag('z', 'Z') },
    consistency: otherFlags.find(flag => !consistencyModes.includes(flag)) ?? otherFlags[0] ?? null,
  };
  return mount;
}

/** A path in the container, without a trailing slash. */
const targetSchema = absolutePathSchema.transform(path =>
  posix.normalize(path).replace(/(?<=.)\/$/, ''),
);

export const mountsSchema = shortOrLongList(
  'expected a volume or host path and a mount point, such as "data:/var/lib/data"',
  expandMount,
  composeObject({
    type: supportedKey(oneOf('volume', 'bind', 'tmpfs'), '`volume`, `bind` or `tmpfs`'),
    source: supportedKey(optionalTextSchema, 'for a path, see [Files](#files)'),
    target: supportedKey(targetSchema),
    read_only: supportedKey(booleanSchema.default(false)),
    consistency: guardedKey('this mount option has no effect on Linux', {
      // The short syntax puts an unknown flag here, such as a misspelled "ro".
      isHarmful: value => !consistencyModes.includes(value),
      refusal:
        'remove any other value than `cached`, `delegated` or `consistent`, and write `ro` for a read-only mount',
    }),
    volume: supportedKey(
      composeObject({
        nocopy: supportedKey(booleanSchema.optional()),
        subpath: refusedKey(
          'the service would see the whole volume; give that folder a volume of its own',
        ),
        labels: ignoredKey('volumes have only the labels of the cluster'),
      }).optional(),
    ),
    bind: supportedKey(
      composeObject({
        propagation: supportedKey(
          oneOf(...propagations).optional(),
          'shared propagation needs `allow.privileged`',
        ),
        create_host_path: ignoredKey('paths on the servers are never created', false),
        recursive: guardedKey("the container engine's defaults apply", {
          isHarmful: value => value === 'disabled' || value === 'readonly',
          refusal: 'remove `disabled` or `readonly`, and mount a path without submounts',
        }),
        selinux: ignoredKey('paths on the servers are never relabelled'),
      }).optional(),
    ),
    tmpfs: supportedKey(
      composeObject({
        size: supportedKey(bytesSchema.optional()),
        mode: supportedKey(modeSchema(0o7777).optional()),
      }).optional(),
    ),
  }).refine(({ type, source }) => type !== 'bind' || source !== undefined, {
    error: 'expected a source',
  }),
);

/** Schema of `tmpfs`, whose items look like `/run:size=64m,mode=755`. */
export const tmpfsSchema = listOf(
  textSchema
    .transform(text => {
      const [target = '', ...options] = text.split(':');
      return { target, options: options.join(':') };
    })
    .pipe(z.object({ target: supportedKey(targetSchema), options: supportedKey(z.string()) })),
);

const ownerNote = 'the file belongs to the user that runs the server';
const targetPathError = 'expected a path without ".."';
/** Schema of a service's `secrets` or `configs`, which refer to top-level definitions by name. */
export const fileReferencesSchema = shortOrLongList(
  'expected the name of a top-level secret or config',
  source => ({ source }),
  composeObject({
    source: supportedKey(nonEmptyTextSchema),
    target: supportedKey(
      z
        .string({ error: targetPathError })
        .regex(/^(?!.*\.\.)[^\0]+$/, { error: targetPathError })
        .optional(),
    ),
    mode: supportedKey(modeSchema(0o777).optional(), 'except for a path on the servers'),
    uid: ignoredKey(ownerNote),
    gid: ignoredKey(ownerNote),
  }),
);
