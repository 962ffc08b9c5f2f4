import { inFile, type Mutant, withFocus } from './mutant.ts';

const queries = 'server/rpc/reads/local-queries.ts';
const server = 'server/rpc/local-server.ts';

const seamMutant = (name: string, ...edit: Parameters<typeof inFile>): Mutant =>
  withFocus('limits')(`seam: ${name}`, inFile(...edit));

/** Faults in the calls of a gateway to the server in its own process. */
export const seamMutants: readonly Mutant[] = [
  seamMutant(
    'a result shares objects with the state',
    'machines/runtime/query.ts',
    'return copy(result)',
    'return result',
  ),
  seamMutant(
    'a small result pins a large buffer',
    'common/codec/copy.ts',
    'unpin(value as Uint8Array)',
    'value',
  ),
  seamMutant("a query runs with the gateway's rights", queries, '.forward(query.token)', ''),
  seamMutant(
    'a query for another cluster is served',
    queries,
    'refuseIfWrongCluster(context.cluster(), cluster) ??',
    '',
  ),
  seamMutant(
    'a loop of queries blocks the event loop',
    queries,
    'this.#batchCount >= batchesPerIterationMax',
    'false',
  ),
  seamMutant('a result stays in the buffer budget', queries, 'this.#buffers.release(holder);', ';'),
  seamMutant(
    'a plaintext link outlives the need for TLS',
    server,
    ' && isAdmitted(this.#context, this.#caller)',
    '',
  ),
];
