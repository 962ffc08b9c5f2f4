import { createServer } from 'node:net';
import { type Endpoint, hostName } from '../../common/addresses.ts';

/** Tries to listen on the endpoint. Resolves to the error, or to undefined if the port is free. */
export function listenProblem({
  host,
  port,
}: Endpoint): Promise<NodeJS.ErrnoException | undefined> {
  const probe = createServer();
  return new Promise(resolve => {
    probe.once('error', resolve);
    probe.listen(port, hostName(host), () => probe.close(() => resolve(undefined)));
  });
}
