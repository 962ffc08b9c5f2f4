import { StartupError } from '../../common/errors/startup-error.ts';
import { checkPort } from '../../transport/grpc/check-port.ts';

const portAttemptsMax = 100;

/** Returns the first free port at or above `firstPort`. */
export async function nextFreePort(host: string, firstPort: number): Promise<number> {
  for (let port = firstPort; port < firstPort + portAttemptsMax && port <= 65_535; port += 1) {
    if ((await checkPort({ host, port })) === undefined) return port;
  }
  throw new StartupError(
    `no free port found on ${host} starting at ${firstPort}; choose one with --port`,
  );
}
