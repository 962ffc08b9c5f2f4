import { createServer } from 'node:net';
import { type Endpoint, resolveLocalhost } from '../../common/addresses.ts';

/** Tries to listen on the endpoint. Resolves to the error, or to undefined if the port is free. */
export function checkPort({ host, port }: Endpoint): Promise<NodeJS.ErrnoException | undefined> {
  const probeServer = createServer();
  return new Promise(resolve => {
    probeServer.once('error', resolve);
    probeServer.listen(port, resolveLocalhost(host), () =>
      probeServer.close(() => resolve(undefined)),
    );
  });
}
