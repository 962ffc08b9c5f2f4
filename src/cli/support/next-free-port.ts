import { StartupError } from '../../common/errors/startup-error.ts';
import { listenProblem } from '../../transport/grpc/check-port.ts';

const triesMax = 100;

/** The first port from `first` on that can be listened on. */
export async function nextFreePort(host: string, first: number): Promise<number> {
  for (let port = first; port < first + triesMax && port <= 65_535; port += 1) {
    if ((await listenProblem({ host, port })) === undefined) return port;
  }
  throw new StartupError(`no port from ${first} on is free on ${host}; name one with --port`);
}
