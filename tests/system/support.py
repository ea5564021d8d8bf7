"""Makes tests/support the package `support` for the scripts in this directory, wherever they are started."""

import os

__path__ = [os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "support")]
