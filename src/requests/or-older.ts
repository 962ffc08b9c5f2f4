import { ClusterError } from '../common/errors/cluster-error.ts';

/** Falls back on `older` if a server of the previous release, or a held level, refuses the request. */
export const orOlder = <Result>(
  request: Promise<Result>,
  older: () => Promise<Result>,
): Promise<Result> =>
  request.catch((error: unknown) => {
    if (error instanceof ClusterError && error.code === 'level') return older();
    throw error;
  });
