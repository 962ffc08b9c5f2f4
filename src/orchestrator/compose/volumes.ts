import { z } from 'zod';
import { absolutePathSchema, exposesEngineSocket } from '../spec/field-rules.ts';
import { composeObject, ignoredKey, supportedKey } from './keys.ts';
import { shortOrLongList } from './lists.ts';

const shortSyntaxPattern = /^(?<source>[^:]+):(?<target>[^:]+)(?::(?<flags>[^:]*))?$/;

/** Expands the short syntax `data:/var/lib/data:ro`. A path as the source makes a bind mount. */
function expandMount(shortSyntax: string): object | undefined {
  const { source = '', target, flags = '' } = shortSyntaxPattern.exec(shortSyntax)?.groups ?? {};
  if (target === undefined) return undefined;
  const type = /^[./~]/.test(source) ? 'bind' : 'volume';
  return { type, source, target, read_only: flags.split(',').includes('ro') };
}

const mountError = 'expected a volume or host path and a mount point, such as "data:/var/lib/data"';
export const mountsSchema = shortOrLongList(
  mountError,
  expandMount,
  composeObject({
    type: supportedKey(
      z.enum(['volume', 'bind', 'tmpfs'], { error: 'expected "volume", "bind" or "tmpfs"' }),
    ),
    source: supportedKey(
      z.string({ error: mountError }).optional(),
      'for `bind`, an allowed host path',
    ),
    target: supportedKey(absolutePathSchema),
    read_only: supportedKey(z.boolean({ error: 'expected true or false' }).default(false)),
    consistency: ignoredKey('mounts are always consistent'),
    volume: ignoredKey("the container engine's volume defaults apply"),
    bind: ignoredKey('bind options are not supported'),
    tmpfs: ignoredKey('each tmpfs is limited to 64 MiB'),
  }).superRefine(({ type, source }, context) => {
    const reject = (message: string): void => context.addIssue({ code: 'custom', message });
    if (type === 'tmpfs') return;
    if (source === undefined) return reject('expected a source');
    if (type === 'volume') return;
    const problem = absolutePathSchema.safeParse(source).error?.issues[0]?.message;
    if (problem !== undefined) reject(`${problem}: the path is resolved on the servers`);
    else if (exposesEngineSocket(source)) {
      reject('which violates the rule "no engine socket": the socket gives control of the host');
    }
  }),
);

const hostPermissionsNote = 'the file keeps its owner and permissions from the host';
const targetPathError = 'expected a path without ".."';
/** Schema of a service's `secrets` or `configs`, which refer to top-level definitions by name. */
export const fileReferencesSchema = shortOrLongList(
  'expected the name of a top-level secret or config',
  source => ({ source }),
  composeObject({
    source: supportedKey(z.string({ error: 'expected a name' })),
    target: supportedKey(
      z
        .string({ error: targetPathError })
        .regex(/^(?!.*\.\.)[^\0]+$/, { error: targetPathError })
        .optional(),
    ),
    mode: ignoredKey(hostPermissionsNote),
    uid: ignoredKey(hostPermissionsNote),
    gid: ignoredKey(hostPermissionsNote),
  }),
);
