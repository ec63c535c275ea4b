/* What changes the cluster: who leads, and who is a member. */
import { useState } from 'preact/hooks'
import { ask } from '../api/request.ts'
import type { Cluster, Member } from '../api/schema.ts'
import { ActionDialog } from '../parts/action-dialog.tsx'
import { Copy } from '../parts/action.tsx'
import { Field, faultOf, TextField } from '../parts/field.tsx'
import { counted } from '../words/number.ts'
import { withoutIt } from '../words/members.ts'

interface Props {
    cluster: Cluster
    onClose: () => void
    /** The cluster has changed. */
    onDone: () => void
}

export function Transfer(props: Props) {
    const others = props.cluster.members.filter(
        (member) => member.state === 'follower' && member.role === 'voter',
    )
    const [chosen, setTo] = useState(others[0]?.id)
    const to = others.find((member) => member.id === chosen)?.id
    return (
        <ActionDialog
            title="Transfer leadership?"
            onClose={props.onClose}
            button={to === undefined ? 'Transfer' : `Transfer to node ${to}`}
            disabled={to === undefined}
            action={async () => {
                await ask('api/cluster/transfer', { method: 'POST', body: { to } })
                props.onDone()
            }}
        >
            <p>
                Publishing pauses briefly during the transfer. A message that is being delivered during the transfer may arrive twice. If you plan to stop node {props.cluster.leader}, transfer its leadership first.
            </p>
            <fieldset>
                <legend>To</legend>
                {others.map((member) => (
                    <label key={member.id}>
                        <input
                            type="radio"
                            name="to"
                            checked={member.id === to}
                            onChange={() => {
                                setTo(member.id)
                            }}
                        />{' '}
                        Node {member.id}
                        {member.lag === null || member.lag === 0
                            ? ''
                            : `, ${counted(member.lag, 'entry', 'entries')} behind`}
                    </label>
                ))}
            </fieldset>
            {to !== undefined || chosen === undefined || chosen === props.cluster.leader ? null : (
                <p class="notice" role="status">
                    Node {chosen} cannot take over now.
                </p>
            )}
        </ActionDialog>
    )
}

/** A number is typed, since a wrong one costs a copy of all data. */
export function Remove(props: Props & { member: Member }) {
    const { member, cluster } = props
    return (
        <ActionDialog
            title={`Remove node ${member.id}?`}
            onClose={props.onClose}
            word={String(member.id)}
            grave
            button={`Remove node ${member.id}`}
            action={async () => {
                await ask(`api/cluster/members/${member.id}`, { method: 'DELETE' })
                props.onDone()
            }}
        >
            <p>
                {member.id === cluster.leader ? 'This node is the leader, so another node takes over first. ' : ''}
                {withoutIt(cluster, member.id)}
            </p>
            <p>
                Stop node {member.id} afterwards. If you add the node again later, it gets a new copy of the data.
            </p>
        </ActionDialog>
    )
}

/** Nodes mostly join by themselves; the form is for one that cannot reach a member. */
export function Add(props: Props) {
    const next = Math.max(...props.cluster.members.map((member) => member.id)) + 1
    const [id, setId] = useState('')
    const [raft, setRaft] = useState('')
    const key = props.cluster.secrets?.key == null ? '' : ' --secrets-key-file KEY'
    const command = `postoffice serve --node-id ${next} --data-dir DIR --cluster-secret-file SECRET${key} --raft-listen 0.0.0.0:4001 --raft-advertise HOST:4001 --join ${location.origin}`
    return (
        <ActionDialog
            title="Add a node"
            onClose={props.onClose}
            wide
            button="Add node"
            action={async () => {
                await ask('api/cluster/members', {
                    method: 'POST',
                    body: { raft: raft.trim(), ...(id === '' ? {} : { id: Number(id) }) },
                })
                props.onDone()
            }}
        >
            {(problem) => (
                <>
                    <p>
                        Start the new node with an empty data directory, the cluster’s secret and an unused id.
                        The node then joins automatically, and copies all data.
                    </p>
                    <pre class="said">{command}</pre>
                    <p>
                        <Copy text={command}>Copy the command</Copy>
                    </p>
                    <h3>Or add a node that is already running</h3>
                    <TextField
                        label="Address"
                        hint="Enter the host and port at which the other nodes reach the new node."
                        fault={faultOf(problem, '/raft')}
                        required
                        placeholder={`node${next}.example:4001`}
                        value={raft}
                        onChange={setRaft}
                    />
                    <Field
                        label="Node id"
                        hint="Optionally enter the node’s --node-id, to check that no member has it already."
                        fault={faultOf(problem, '/id')}
                    >
                        <input
                            class="field short"
                            // A field of the type number would turn a typed 1,5 into 15.
                            type="text"
                            inputMode="numeric"
                            pattern="[0-9]*"
                            value={id}
                            onInput={(event) => {
                                setId(event.currentTarget.value)
                            }}
                        />
                    </Field>
                </>
            )}
        </ActionDialog>
    )
}

export function Backup(props: { node: number; onClose: () => void }) {
    return (
        <ActionDialog
            title="Download a backup?"
            onClose={props.onClose}
            button="Download"
            action={async () => {
                // A backup may not fit in memory, so the browser fetches it, and the page cannot see a refusal.
                await ask('api/backup', { query: { dry_run: true } })
                Object.assign(document.createElement('a'), { href: 'api/backup', download: '' }).click()
                props.onClose()
            }}
        >
            <p>
                The backup is one file with everything that node {props.node} holds: topics, publishers, messages,
                tokens. Publishing and delivery continue during the backup.
            </p>
            <p>
                <b>Keep the backup secret:</b> it contains the secrets of publishers and the credentials of
                targets. To verify the download, run <code>postoffice check FILE</code>. If you ever need
                the backup, run <code>postoffice restore FILE</code> to create a new cluster from it.
            </p>
        </ActionDialog>
    )
}
