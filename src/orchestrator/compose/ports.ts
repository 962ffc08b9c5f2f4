import { z } from 'zod';
import { parseHost } from '../../common/addresses.ts';
import { ignored, keys, supported } from './keys.ts';
import { shortOrLongList } from './lists.ts';

const portMax = 65_535;
const rangeMax = 1000;
const error = 'expected a port from 1 to 65535, or a range such as "8000-8010"';

/** Parses `80` or `8000-8010` into a list of ports. */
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
    Array.from({ length: last - first + 1 }, (_, index) => first + index),
  );

const protocol = z.literal('tcp', { error: 'expected "tcp": other protocols are not proxied' });
const shortPattern =
  /^(?:(?:(?<host>\[[^\]]+\]|[^:]*|\w*:\w*:[\w:.]*):)?(?<published>[\d-]*):)?(?<target>[\d-]+)$/;

/** Expands the short syntax `127.0.0.1:8080:80/tcp`, in which only the target port is required. */
function expandPort(short: string): object | undefined {
  const [ports = '', protocolName] = short.split('/');
  const { host, published, target } = shortPattern.exec(ports)?.groups ?? {};
  if (target === undefined) return undefined;
  return {
    target,
    ...(published === undefined || published === '' ? {} : { published }),
    ...(host === undefined || host === '' ? {} : { host_ip: parseHost(host) ?? host }),
    ...(protocolName === undefined ? {} : { protocol: protocolName }),
  };
}

const publishedError = 'expected a port such as "8080:80"';
/** Schema of `ports`, which maps ports on the servers to ports of the service. */
export const publishedPorts = shortOrLongList(
  publishedError,
  expandPort,
  keys({
    target: supported(range, 'the port of the service'),
    published: supported(range.optional(), 'if omitted, only other services can reach the port'),
    host_ip: supported(z.string({ error: 'expected an address' }).default('127.0.0.1')),
    protocol: supported(protocol.default('tcp'), 'only `tcp`'),
    name: ignored('port names are only descriptive'),
    app_protocol: ignored('traffic is proxied as plain TCP'),
    mode: ignored('every server proxies the port'),
  }).refine(({ target, published = target }) => published.length === target.length, {
    error: 'expected as many published ports as target ports',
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
