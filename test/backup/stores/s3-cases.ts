import assert from 'node:assert/strict';
import { parseListing, readResponse } from '../../../src/backup/stores/s3-response.ts';
import { CredentialsError, NotRetrievedError } from '../../../src/backup/stores/store.ts';
import type { Case } from '../../fixtures/cases.ts';

export const listing =
  '<?xml version="1.0"?>\n<ListBucketResult xmlns="x"><IsTruncated>false</IsTruncated>' +
  '<Contents><Key>a</Key><Size>1</Size><StorageClass>GLACIER_IR</StorageClass></Contents>' +
  '<Contents><Key>b</Key><Size>2</Size><StorageClass>DEEP_ARCHIVE</StorageClass></Contents>' +
  '</ListBucketResult>';
export const toErrorXml = (code: string): string =>
  `<?xml version="1.0"?>\n<Error><Code>${code}</Code></Error>`;

const parse = (xml: string) => parseListing(Buffer.from(xml), 'bucket');

export const s3Cases: readonly Case[] = [
  {
    title: 'an S3 listing is accepted only if it is complete',
    run() {
      assert.deepEqual(parse(listing).objects, [
        { key: 'a', sizeBytes: 1 },
        { key: 'b', sizeBytes: 2, archiveClass: 'DEEP_ARCHIVE' },
      ]);
      for (let length = 0; length < listing.length; length += 1)
        assert.throws(() => parse(listing.slice(0, length)), { isTransient: true }, `at ${length}`);
      assert.throws(() => parse(listing.replace('false', 'true')), /no continuation token/);
      for (const text of ['<!DOCTYPE html><html><br>', '{}'])
        assert.throws(() => parse(text), /not an S3 bucket/);
    },
  },
  {
    title: 'an S3 error is transient, or says what to correct',
    run() {
      const rows = [
        [200, 'InternalError', { isTransient: true }],
        [408, '', { isTransient: true }],
        [409, 'OperationAborted', { isTransient: true }],
        [409, 'ConditionalRequestConflict', { isTransient: true, message: /\)$/ }],
        [307, 'TemporaryRedirect', { isTransient: true, message: /set AWS_REGION to eu-west-1/ }],
        [503, 'SlowDown', { isTransient: true }],
        [400, 'ExpiredToken', CredentialsError],
        [301, 'PermanentRedirect', /set AWS_REGION to eu-west-1/],
        [403, 'InvalidObjectState', NotRetrievedError],
        [403, 'AccessDenied', { isTransient: false, message: /permissions/ }],
      ] as const;
      for (const [status, code, expected] of rows) {
        const response = new Response(null, {
          status,
          headers: { 'x-amz-bucket-region': 'eu-west-1' },
        });
        const body = Buffer.from(code && toErrorXml(code));
        assert.throws(
          () => readResponse(response, body, { refusal: '', mayBeAbsent: true }),
          expected,
        );
      }
    },
  },
];
