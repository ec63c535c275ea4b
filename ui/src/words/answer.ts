/* What a target answered, or why it did not. */

const phrases: Record<number, string> = {
    200: 'OK',
    201: 'Created',
    202: 'Accepted',
    204: 'No Content',
    301: 'Moved Permanently',
    302: 'Found',
    303: 'See Other',
    307: 'Temporary Redirect',
    308: 'Permanent Redirect',
    400: 'Bad Request',
    401: 'Unauthorized',
    403: 'Forbidden',
    404: 'Not Found',
    405: 'Method Not Allowed',
    408: 'Request Timeout',
    409: 'Conflict',
    410: 'Gone',
    411: 'Length Required',
    413: 'Content Too Large',
    415: 'Unsupported Media Type',
    421: 'Misdirected Request',
    422: 'Unprocessable Content',
    425: 'Too Early',
    429: 'Too Many Requests',
    431: 'Request Header Fields Too Large',
    451: 'Unavailable For Legal Reasons',
    500: 'Internal Server Error',
    501: 'Not Implemented',
    502: 'Bad Gateway',
    503: 'Service Unavailable',
    504: 'Gateway Timeout',
}

const causes: Record<string, string> = {
    timeout: 'Timeout',
    connect: 'No connection',
    dns: 'Host not found',
    tls: 'No secure connection',
    policy: 'Not sent',
    protocol: 'No valid HTTP response',
    expired: 'Expired',
    http_1xx: 'Status 1xx',
    http_3xx: 'Status 3xx',
    http_4xx: 'Status 4xx',
    http_5xx: 'Status 5xx',
}

/** Writes the usual words of a status: 503 gives "Service Unavailable". */
export function phrase(status: number): string {
    return phrases[status] ?? ''
}

/** Names an outcome in two parts: ["503", "Service Unavailable"]. One without a status has only the first. */
export function outcome(status: number | null, kind: string | null): [string, string] {
    if (status !== null) return [String(status), phrase(status)]
    if (kind === null) return ['OK', '']
    return [causes[kind] ?? kind, '']
}

/** Names a failure in one piece: "503 Service Unavailable". */
export function failureText(of: { status: number | null; class: string | null }): string {
    return outcome(of.status, of.class).join(' ').trim()
}
