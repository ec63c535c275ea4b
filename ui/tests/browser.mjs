/* Starts Debian's Chromium for a test. */
import { execFileSync } from 'node:child_process'
import { chromium } from 'playwright-core'

/** Finds the browser: POSTOFFICE_CHROMIUM, or chromium on the PATH. */
export function findChromium() {
    if (process.env.POSTOFFICE_CHROMIUM) return process.env.POSTOFFICE_CHROMIUM
    // The headless shell makes no window for each test, which saves a third of the time.
    const search = 'command -v chromium-headless-shell || command -v chromium || command -v google-chrome'
    return execFileSync('sh', ['-c', search])
        .toString()
        .trim()
}

export function launch() {
    return chromium.launch({
        executablePath: findChromium(),
        args: [
            '--disable-background-networking',
            '--disable-component-update',
            '--disable-quic',
            '--disable-sync',
            // Without it the browser still looks up its maker's hosts.
            '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
            '--no-first-run',
        ],
    })
}
