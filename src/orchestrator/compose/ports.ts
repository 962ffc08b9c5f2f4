import { z } from 'zod';
import { parseHost } from '../../common/addresses.ts';
import { ignored, keys, supported } from './keys.ts';
import { longForms } from './lists.ts';

const portMax = 65_535;
const rangeMax = 1000;
const error = 'expected a port from 1 to 65535, or a range such as "8000-8010"';

/** `80` or `8000-8010`; all of them. */
const range = z
  .union([z.number(), z.string()], { error })
  .transform(String)
  .refine(text => /^\d{1,5}(?:-\d{1,5})?$/.test(text), { error })
  .transform(text => {
    const [first = 0, last = first] = text.split('-').map(Number);
    return { first, last };
  })
  .refine(({ first, last }) => first >= 1 && last >= first && last <= portMax, { error })
  .refine(({ first, last }) => last - first < rangeMax, {
    error: `expected at most ${rangeMax} ports`,
  })
  .transform(({ first, last }) =>
    Array.from({ length: last - first + 1 }, (_, place) => first + place),
  );

const protocol = z.literal('tcp', { error: 'expected "tcp": nothing else is passed on' });
const shortPattern =
  /^(?:(?:(?<host>\[[^\]]+\]|[^:]*|\w*:\w*:[\w:.]*):)?(?<published>[\d-]*):)?(?<target>[\d-]+)$/;

/** `127.0.0.1:8080:80/tcp`, of which all but the last port may be missing. */
function longPort(short: string): object | undefined {
  const [ports = '', by] = short.split('/');
  const { host, published, target } = shortPattern.exec(ports)?.groups ?? {};
  if (target === undefined) return undefined;
  return {
    target,
    ...(published === undefined || published === '' ? {} : { published }),
    ...(host === undefined || host === '' ? {} : { host_ip: parseHost(host) ?? host }),
    ...(by === undefined ? {} : { protocol: by }),
  };
}

const publishedError = 'expected a port such as "8080:80"';
/** Under which ports of the servers people reach which ports of a service. */
export const publishedPorts = longForms(
  publishedError,
  longPort,
  keys({
    target: supported(range, 'of the service'),
    published: supported(range.optional(), 'without it, only other services reach the port'),
    host_ip: supported(z.string({ error: 'expected an address' }).default('127.0.0.1')),
    protocol: supported(protocol.default('tcp'), 'only `tcp`'),
    name: ignored('it is only for people'),
    app_protocol: ignored('bytes are passed on as they are'),
    mode: ignored('every server passes the port on'),
  }).refine(({ target, published = target }) => published.length === target.length, {
    error: 'expected as many published ports as there are ports of the service',
  }),
);

const exposedError = 'expected a list of ports';
export const exposedPorts = z
  .array(
    z.preprocess(value => (typeof value === 'string' ? value.replace(/\/tcp$/, '') : value), range),
    { error: exposedError },
  )
  .max(rangeMax, { error: exposedError })
  .transform(ranges => ranges.flat());
