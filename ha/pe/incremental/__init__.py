# SPDX-License-Identifier: GPL-2.0-or-later
"""The incremental scheduler: recomputes only the part of a decision that a change of the CIB can affect.

scheduler            the entry point; chooses between a partial and a full run
components           connected components: sets of resources that can be scheduled independently
stable_placements    resources whose placement depends on only a few nodes
definitions          which components a change of resources or constraints affects
node_history         which components a change of a node's operation history affects
state_changes        which resources and attributes any other change of a node_state affects
node_states, options which changes of nodes and cluster options affect all components
excerpt              a CIB reduced to some components
synapses             the cached transition graph, by component
probes               probes for stable components, without a scheduler run
"""
