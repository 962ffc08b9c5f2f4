import { readDocument } from '../../api/services/parse-deployment.ts';
import { serveRequests } from '../../common/platform/thread.ts';

serveRequests(readDocument);
