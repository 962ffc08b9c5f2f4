import type { Release } from '../../fixtures/release-build.ts';

/** The reason for each excluded test, by test file and title. */
export type Exclusions = Readonly<Record<string, Readonly<Record<string, string>>>>;

const internals = 'uses a module that the package does not export';
const wording = 'asserts the wording of an error message';
const olderServer = 'builds an older server from the git history; the current suite has this test';
const singleAttempt = 'expects a started job with maxAttempts 1 to run again; it is now dead';
const smallOutput = 'expects a result or progress to be refused that is now within the limit';
const outage = "expects a handler's call to reject during an outage; it now waits";
/** A test with this reason would never end, so it does not run. */
export const endlessWait = 'waits for the refusal of progress that is now within the limit';
const undefinedSelector = 'expects a read to reject an undefined selector, which 0.3.0 accepts';

/** 0.6.0 expects the rejection only for a proxy's 404, which now counts as an outage too. */
const handlerCalls = Object.fromEntries(
  [
    'job.updateProgress',
    'job.log',
    'context.progress',
    'context.log',
    'context.complete',
    'context.dependencies',
  ].map(call => [
    `Worker.handler.${call} fails over from a faulty endpoint, and has an honest error without another`,
    outage,
  ]),
);

/**
 * The tests of each release that cannot pass against the current build. They still run and must
 * fail, so an entry that is no longer needed is noticed. Any other failure is a break in the product.
 */
export const exclusions: Readonly<Partial<Record<Release, Exclusions>>> = {
  '0.1.0': {
    'test/gateway/keys-http.test.ts': {
      'what is wrong with a request is said in one sentence, and changes nothing': wording,
    },
  },
  '0.3.0': {
    'test/jobs/cut-off.test.ts': {
      'whoever has no answer hears that its job is lost before somebody else gets it': internals,
      'the answer of a proxy, or to too many connections, says nothing of the job': internals,
    },
    'test/jobs/workers.test.ts': {
      'what a handler throws decides on the next attempt, over gRPC': smallOutput,
      'what a handler throws decides on the next attempt, over HTTP': smallOutput,
      'a worker that closes gives back what is not done, over gRPC': singleAttempt,
      'a worker that closes gives back what is not done, over HTTP': singleAttempt,
    },
  },
  '0.4.0': {
    'test/client/arguments.test.ts': {
      'every query and watch filter has a schema that rejects unknown fields': internals,
      'read() throws InvalidArgumentError for a bad argument, with a message containing: "prefix" is undefined':
        undefinedSelector,
    },
    'test/sdk/client/safety.test.ts': {
      'a request follows a redirect, but takes its token only to the same origin': internals,
    },
    'test/sdk/define-machine.test.ts': {
      'a server takes an array of at most 16 machines with distinct names': internals,
    },
    'test/sdk/embedding.test.ts': {
      "an embedded server's default fatal error handler exits the process with code 1, even if the calling code catches exceptions":
        internals,
    },
    'test/sdk/jobs/claims.test.ts': {
      'a worker sends one claim and one settle request for all slots, and announces the settle':
        'expects results and the next claim in two requests; they now share one',
      'the prefetch buffer keeps jobs in order, and releases those beyond its capacity': internals,
      'the prefetch buffer releases a job that has a timeout, and the jobs after it': internals,
      'the prefetch buffer releases a job that is on its last attempt, and the jobs after it':
        internals,
      'the prefetch buffer releases a job that has a short lease, and the jobs after it': internals,
      'an overdue prefetched job is released instead of started, and prefetching resumes later':
        internals,
      'a prefetched job that was cancelled or lost does not start': internals,
      'a worker prefetches only if it has read that none of its queues limits claims': internals,
    },
    'test/sdk/jobs/deployment.extended.test.ts': {
      'with a 0.3.0 member, plain jobs and events work, and newer features name the server to upgrade':
        olderServer,
    },
    'test/sdk/jobs/partition.test.ts': {
      "a worker that cannot reach the cluster to renew a job's lease treats the job as lost after 80% of the lease duration":
        internals,
      'HttpBackend retries the request that completes a job after a 502 from a proxy or a 503 tooManyConnections from the gateway':
        internals,
    },
    'test/sdk/jobs/worker-faults.extended.test.ts': {
      'readLogs ends a service\'s log output with an "incomplete" notice when the node sending the logs stops responding':
        internals,
    },
    'test/sdk/jobs/worker-safety.test.ts': {
      'a worker that cannot create its renewal thread reports the error and still renews its leases':
        internals,
      'HttpEvents reports an error and reconnects with Last-Event-ID when the job event stream sends nothing for idleTimeoutMs':
        internals,
    },
    'test/sdk/jobs/workers.extended.test.ts': {
      'a job is retried if its handler throws RetryError, but not if it throws UnrecoverableError, over gRPC':
        smallOutput,
      'a job is retried if its handler throws RetryError, but not if it throws UnrecoverableError, over HTTP':
        smallOutput,
    },
  },
  '0.5.0': {
    'test/sdk/bullmq/conformance.extended.test.ts': {
      'a call beyond a limit fails alone and names the field and the limit, over gRPC': smallOutput,
      'a call beyond a limit fails alone and names the field and the limit, over HTTP': smallOutput,
    },
    'test/sdk/endpoints/endpoints.extended.test.ts': handlerCalls,
    'test/sdk/endpoints/wrong-path.test.ts': {
      'calls fail over from a gateway URL that ends in /ui, or advise to remove it': wording,
      'calls fail over from a gateway URL that ends in /v1, or advise to remove it': wording,
    },
    'test/sdk/jobs/handler-features.extended.test.ts': {
      'an unawaited progress that fails is an error event, over gRPC and HTTP': endlessWait,
    },
    'test/client/arguments.test.ts': {
      'every query and watch filter has a schema that rejects unknown fields': internals,
    },
    'test/sdk/embedding.test.ts': {
      "an embedded server's default fatal error handler exits the process with code 1, even if the calling code catches exceptions":
        internals,
    },
    'test/sdk/jobs/claims.test.ts': {
      'the prefetch buffer keeps jobs in order, and releases those beyond its capacity': internals,
      'the prefetch buffer releases a job that has a timeout, and the jobs after it': internals,
      'the prefetch buffer releases a job that is on its last attempt, and the jobs after it':
        internals,
      'the prefetch buffer releases a job that has a short lease, and the jobs after it': internals,
      'an overdue prefetched job is released instead of started, and prefetching resumes later':
        internals,
      'a prefetched job that was cancelled or lost does not start': internals,
      'a worker prefetches only if it has read that none of its queues limits claims': internals,
    },
    'test/sdk/jobs/retries.test.ts': {
      'renewals, claims and long polls do not wait behind 128 requests of a backend': internals,
      'a claim without a response is sent again on a new connection to the only endpoint':
        internals,
      'a claim whose response keeps arriving outlasts the timeout of its attempt': internals,
      'over gRPC, a bulk action is rejected only if it fails before it has changed a job':
        internals,
    },
    'test/sdk/jobs/worker-safety.test.ts': {
      "a job that another worker has completed does not count as this worker's completion":
        internals,
      'a response that arrived while the event loop was blocked past its timeout is used':
        internals,
      'the jobs of a claim that is answered after its timeout are released': internals,
      'closing a worker ends its wait for the late response to a claim': internals,
      'a worker that cannot create its renewal thread reports the error and still renews its leases':
        internals,
      'HttpEvents reports an error and reconnects with Last-Event-ID when the job event stream sends nothing for idleTimeoutMs':
        internals,
    },
  },
  '0.6.0': {
    'test/sdk/endpoints/endpoints.extended.test.ts': handlerCalls,
  },
};
