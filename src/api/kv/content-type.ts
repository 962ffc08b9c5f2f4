import { z } from 'zod';
import {
  contentTypeMaxLength,
  headerValuePattern,
  isContentType,
} from '../../machines/runtime/input-rules.ts';

/*
 * A value's content type is returned in a response header, so a type that is invalid in a header
 * would make the key unreadable.
 */

const fallbackType = 'application/octet-stream';

export const contentType = z
  .string({ error: 'expected a content type, such as "text/plain"' })
  .max(contentTypeMaxLength, {
    error: `expected a content type of at most ${contentTypeMaxLength} characters`,
  })
  .regex(headerValuePattern, { error: 'expected a content type that is valid in an HTTP header' });

/** Returns the Content-Type to serve. An invalid type may have been stored through another API. */
export const toSafeContentType = (type: string): string =>
  isContentType(type) ? type : fallbackType;
