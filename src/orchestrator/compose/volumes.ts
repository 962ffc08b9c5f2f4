import { z } from 'zod';
import { absolutePath, holdsEngine } from '../spec/field-rules.ts';
import { ignored, keys, supported } from './keys.ts';
import { longForms } from './lists.ts';

const shortPattern = /^(?<source>[^:]+):(?<target>[^:]+)(?::(?<flags>[^:]*))?$/;

/** `data:/var/lib/data:ro`: a source that begins like a path is a folder of the server. */
function longMount(short: string): object | undefined {
  const { source = '', target, flags = '' } = shortPattern.exec(short)?.groups ?? {};
  if (target === undefined) return undefined;
  const type = /^[./~]/.test(source) ? 'bind' : 'volume';
  return { type, source, target, read_only: flags.split(',').includes('ro') };
}

const error = 'expected a volume or folder, and where it is to be, such as "data:/var/lib/data"';
export const mounts = longForms(
  error,
  longMount,
  keys({
    type: supported(
      z.enum(['volume', 'bind', 'tmpfs'], { error: 'expected "volume", "bind" or "tmpfs"' }),
    ),
    source: supported(z.string({ error }).optional(), 'of a `bind`, an allowed path'),
    target: supported(absolutePath),
    read_only: supported(z.boolean({ error: 'expected true or false' }).default(false)),
    consistency: ignored('there is only one'),
    volume: ignored('volumes are as the engine makes them'),
    bind: ignored('folders are as they are'),
    tmpfs: ignored('each may take 64 MiB'),
  }).superRefine(({ type, source }, context) => {
    const refuse = (message: string): void => context.addIssue({ code: 'custom', message });
    if (type === 'tmpfs') return;
    if (source === undefined) return refuse('expected a source');
    if (type === 'volume') return;
    const problem = absolutePath.safeParse(source).error?.issues[0]?.message;
    if (problem !== undefined) refuse(`${problem}: servers do not have your folders`);
    else if (holdsEngine(source)) {
      refuse('which the rule "no engine" refuses: whoever reaches its socket rules the server');
    }
  }),
);

const ownRights = 'the file keeps the rights that it has on its server';
const fileError = 'expected a path without ".."';
/** Secrets or settings that a service uses, by their names at the top of the document. */
export const usedFiles = longForms(
  'expected the name of a file at the top of the document',
  source => ({ source }),
  keys({
    source: supported(z.string({ error: 'expected a name' })),
    target: supported(
      z
        .string({ error: fileError })
        .regex(/^(?!.*\.\.)[^\0]+$/, { error: fileError })
        .optional(),
    ),
    mode: ignored(ownRights),
    uid: ignored(ownRights),
    gid: ignored(ownRights),
  }),
);
