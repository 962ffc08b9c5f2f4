import type { Release } from '../../fixtures/release-build.ts';

/** The reason for each exclusion, by the title of a test or the path of a file. */
export type Reasons = Readonly<Record<string, string>>;
type ByRelease<Value> = Readonly<Partial<Record<Release, Value>>>;

const internals = 'needs a module that the package does not export';
const wording = 'asserts the wording of an error message';
const singleAttempt = 'expects a started job with maxAttempts 1 to run again; it is now dead';
const smallOutput = 'expects a result or progress to be refused that is now within the limit';
const outage = "expects a handler's call to reject during an outage; it now waits";
/** A test with this reason would never end, so it does not run. */
export const endlessWait = 'waits for the refusal of progress that is now within the limit';
const undefinedSelector = 'expects a read to reject an undefined selector, which 0.3.0 accepts';

const immediateClaim = {
  'closing a worker releases a job with maxAttempts 1 whose handler has not started':
    'expects a claim before leases can be renewed; a worker that is closed at once now makes none',
};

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

/** The test files in which no test can pass against the current build. They do not run. */
export const excludedFiles: ByRelease<Reasons> = {
  '0.4.0': { 'test/sdk/jobs/partition.test.ts': internals },
  '0.5.0': {
    'test/sdk/jobs/partition.test.ts': internals,
    'test/sdk/endpoints/wrong-path.test.ts': wording,
  },
  '0.6.0': { 'test/sdk/endpoints/wrong-path.test.ts': wording },
  '0.7.0': { 'test/sdk/client/safety.test.ts': internals },
  '0.8.0': { 'test/sdk/client/appends.test.ts': internals },
  '0.9.0': { 'test/sdk/client/whole-reads.test.ts': internals },
};

/**
 * The tests of each release that cannot pass against the current build. They still run and must
 * fail, so an entry that is no longer needed is noticed. Any other failure is a break in the product.
 */
export const exclusions: ByRelease<Readonly<Record<string, Reasons>>> = {
  '0.1.0': {
    'test/gateway/keys-http.test.ts': {
      'what is wrong with a request is said in one sentence, and changes nothing': wording,
    },
  },
  '0.3.0': {
    'test/gateway/keys-http.test.ts': {
      'what is wrong with a request is said in one sentence, and changes nothing': wording,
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
      'read() throws InvalidArgumentError for a bad argument, with a message containing: "prefix" is undefined':
        undefinedSelector,
    },
    'test/sdk/embedding.test.ts': {
      "an embedded server's default fatal error handler exits the process with code 1, even if the calling code catches exceptions":
        internals,
    },
    'test/sdk/jobs/claims.test.ts': {
      'a worker sends one claim and one settle request for all slots, and announces the settle':
        'expects results and the next claim in two requests; they now share one',
    },
    'test/sdk/jobs/worker-safety.test.ts': immediateClaim,
  },
  '0.5.0': {
    'test/sdk/bullmq/conformance.extended.test.ts': {
      'a call beyond a limit fails alone and names the field and the limit, over gRPC': smallOutput,
      'a call beyond a limit fails alone and names the field and the limit, over HTTP': smallOutput,
    },
    'test/sdk/endpoints/endpoints.extended.test.ts': handlerCalls,
    'test/sdk/jobs/handler-features.extended.test.ts': {
      'an unawaited progress that fails is an error event, over gRPC and HTTP': endlessWait,
    },
    'test/sdk/jobs/workers.extended.test.ts': {
      'a job is retried if its handler throws RetryError, but not if it throws UnrecoverableError, over gRPC':
        smallOutput,
      'a job is retried if its handler throws RetryError, but not if it throws UnrecoverableError, over HTTP':
        smallOutput,
    },
  },
  '0.6.0': {
    'test/sdk/endpoints/endpoints.extended.test.ts': handlerCalls,
  },
  '0.7.0': { 'test/sdk/jobs/worker-safety.test.ts': immediateClaim },
};
