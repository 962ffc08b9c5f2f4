import { testManualRequests } from './manual-examples.ts';
import { testOwnTests } from './own-tests.ts';

/* Release 0.1.0 has no SDK. Its programs use the HTTP API. */

testManualRequests('0.1.0', 17);

// test/gateway/bad-input.test.ts does not run. Its tests assert wording, internals, a corrected batch
// state, or that the term is 1, which a busy machine makes false.
// Each test starts two unbundled processes. Together they would miss the release's 30 s timeout.
testOwnTests('0.1.0', { entryPoints: {}, isSerial: true }, { 'test/gateway/keys-http.test.ts': 5 });
