import { isInvalidCall } from './errors.ts';

/**
 * Returns a function that reads a page. Its calls of the same moment become one query, so that an
 * item that moves between their lists is in exactly one of them.
 */
export function combinePages<Request, Result>(
  readOne: (request: Request) => Promise<Result>,
  readMany: (requests: readonly Request[]) => Promise<{ readonly pages: readonly Result[] }>,
): (request: Request) => Promise<Result> {
  const read = async (requests: readonly Request[]): Promise<readonly Result[]> => {
    try {
      if (requests.length > 1) return (await readMany(requests)).pages;
    } catch (error) {
      // An invalid request must not fail the others.
      if (!isInvalidCall(error)) throw error;
    }
    return await Promise.all(requests.map(readOne));
  };
  let requests: Request[] = [];
  let results: Promise<readonly Result[]> | undefined;
  return async request => {
    const index = requests.push(request) - 1;
    results ??= Promise.resolve().then(() => {
      const combined = requests;
      [requests, results] = [[], undefined];
      return read(combined);
    });
    return (await results)[index] as Result;
  };
}
