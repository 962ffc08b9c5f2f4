import { StartupError } from '../../common/errors/startup-error.ts';
import { checkPort } from '../../transport/grpc/check-port.ts';

const triesMax = 100;

/** Returns the first free port at or above `first`. */
export async function nextFreePort(host: string, first: number): Promise<number> {
  for (let port = first; port < first + triesMax && port <= 65_535; port += 1) {
    if ((await checkPort({ host, port })) === undefined) return port;
  }
  throw new StartupError(
    `no free port found on ${host} starting at ${first}; choose one with --port`,
  );
}
