import { z } from 'zod';
import { absolutePath, exposesEngineSocket } from '../spec/field-rules.ts';
import { ignored, keys, supported } from './keys.ts';
import { shortOrLongList } from './lists.ts';

const shortPattern = /^(?<source>[^:]+):(?<target>[^:]+)(?::(?<flags>[^:]*))?$/;

/** Expands the short syntax `data:/var/lib/data:ro`. A path as the source makes a bind mount. */
function expandMount(short: string): object | undefined {
  const { source = '', target, flags = '' } = shortPattern.exec(short)?.groups ?? {};
  if (target === undefined) return undefined;
  const type = /^[./~]/.test(source) ? 'bind' : 'volume';
  return { type, source, target, read_only: flags.split(',').includes('ro') };
}

const error = 'expected a volume or host path and a mount point, such as "data:/var/lib/data"';
export const mounts = shortOrLongList(
  error,
  expandMount,
  keys({
    type: supported(
      z.enum(['volume', 'bind', 'tmpfs'], { error: 'expected "volume", "bind" or "tmpfs"' }),
    ),
    source: supported(z.string({ error }).optional(), 'for `bind`, an allowed host path'),
    target: supported(absolutePath),
    read_only: supported(z.boolean({ error: 'expected true or false' }).default(false)),
    consistency: ignored('mounts are always consistent'),
    volume: ignored("the container engine's volume defaults apply"),
    bind: ignored('bind options are not supported'),
    tmpfs: ignored('each tmpfs is limited to 64 MiB'),
  }).superRefine(({ type, source }, context) => {
    const reject = (message: string): void => context.addIssue({ code: 'custom', message });
    if (type === 'tmpfs') return;
    if (source === undefined) return reject('expected a source');
    if (type === 'volume') return;
    const problem = absolutePath.safeParse(source).error?.issues[0]?.message;
    if (problem !== undefined) reject(`${problem}: the path is resolved on the servers`);
    else if (exposesEngineSocket(source)) {
      reject('which violates the rule "no engine socket": the socket gives control of the host');
    }
  }),
);

const hostPermissions = 'the file keeps its owner and permissions from the host';
const fileError = 'expected a path without ".."';
/** Schema of a service's `secrets` or `configs`, which refer to top-level definitions by name. */
export const fileReferences = shortOrLongList(
  'expected the name of a top-level secret or config',
  source => ({ source }),
  keys({
    source: supported(z.string({ error: 'expected a name' })),
    target: supported(
      z
        .string({ error: fileError })
        .regex(/^(?!.*\.\.)[^\0]+$/, { error: fileError })
        .optional(),
    ),
    mode: ignored(hostPermissions),
    uid: ignored(hostPermissions),
    gid: ignored(hostPermissions),
  }),
);
