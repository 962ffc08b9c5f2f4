import { type Api, createApiRunner } from '../support/api.ts';
import { runOperations } from '../support/run-transaction.ts';

export const withKeys = createApiRunner(async () => ({
  ...(await import('../../gateway/kv/routes.ts')),
  ...(await import('../../gateway/txn/routes.ts')),
}));

/** Runs one operation of `POST /v1/txn`, which can name any key, unlike the path of a URL. */
export const writeKeys = async <Result>(api: Api, operation: object): Promise<Result> =>
  (await runOperations(api, [JSON.stringify(operation)]))[0] as Result;
