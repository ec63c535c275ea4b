"""Two shops of the weather, made from one image. They sell to the centre over two bad lines, and
one is set back to a snapshot."""

import shutil

from link_line import booked, copy_disk, link
from node import Node
from router import inside

TOPIC = "sales"


class Shops:
    def __init__(self, stack, site, folder):
        self.site, self.snapshot = site, folder / "snapshot"
        prefix = ["ip", "netns", "exec", site.namespace]
        self.nodes = [Node(prefix=prefix) for _ in range(2)]
        for node in self.nodes:
            stack.callback(node.remove)
            stack.callback(lambda node=node: node.process and node.kill())
        stack.callback(shutil.rmtree, self.snapshot, ignore_errors=True)
        self.owed = [[], []]  # By shop: the sales that its disk has.
        self.count = 0

    def open(self, centre_url):
        """The image has a link, and a sale that may wait."""
        first, second = self.nodes
        with inside(self.site.namespace):
            first.start().topic(TOPIC)
            options = {"seconds_timeout": 3, "retry_max_seconds": 2}
            self.publisher = link(first, centre_url, TOPIC, **options)
            self._sell(0)
            first.kill()
            copy_disk(first.directory, second.directory)
            copy_disk(first.directory, self.snapshot)
            for node in self.nodes:
                node.start()

    def _sell(self, shop):
        self.nodes[shop].publish(self.count, TOPIC)
        self.owed[shop].append(self.count)
        self.count += 1

    def sell(self):
        with inside(self.site.namespace):
            for shop in range(len(self.nodes)):
                self._sell(shop)

    def set_back(self):
        node = self.nodes[0]
        node.kill()
        copy_disk(self.snapshot, node.directory)
        del self.owed[0][1:]
        with inside(self.site.namespace):
            node.start()

    def close(self):
        """Waits until they have delivered all."""
        with inside(self.site.namespace):
            for node in self.nodes:
                node.wait_backlog(self.publisher)
                node.close()

    def check(self, centre):
        """A receiver books each sale once, and those of a shop in their order."""
        found = booked(centre, TOPIC)
        assert len(found) == len(set(found)), found
        for owed in self.owed:
            assert [number for number in found if number in owed] == owed, found
